"""Whatever an agent holds is restored, delivered, released or reported when it rejoins or ends.

TABLE has a row for each thing that it can hold, and a column for each ending:

    close       close(), or leave() in C++
    scope       the end of `with` or `await using`, or the destructor in C++
    exception   an uncaught exception outside such a block; in C++, one that unwinds the stack
    restart     the coordinator is killed and started again
    outage      the link is down until the session or membership has ended

holders.py describes the programs, and the names of what they hold.
"""

import dataclasses
import json
from collections.abc import Callable

import program
from holders import Holder, Scene

Check = Callable[[Holder], None]
Probe = Callable[[Holder], object]


def by_language(others: Check, **checks: Check) -> Check:
    return lambda holder: checks.get(holder.language, others)(holder)


def both(first: Check, second: Check) -> Check:
    def check(holder: Holder) -> None:
        first(holder)
        second(holder)
    return check


def reported(pattern: str) -> Check:
    return lambda holder: holder.expect_line(pattern)


def delivered(arrived: Probe) -> Check:
    return lambda holder: holder.expect(lambda: arrived(holder), "it arrives", holder.running())


def restored(held: Probe) -> Check:
    return lambda holder: holder.expect(lambda: held(holder), "it is restored")


def released(held: Probe) -> Check:
    """It is gone by the time that the program has exited."""
    return lambda holder: holder.scene.assertFalse(holder.left_behind[held])


def ends(held: Probe) -> Check:
    """It goes without the program's help, at the latest with its session."""
    return lambda holder: holder.expect(lambda: not held(holder), "it ends")


def all_writes(holder: Holder) -> object:
    return holder.value("count") == holder.writes


def unrejected_writes(holder: Holder) -> object:
    rejected = len(holder.lines("'count' failed: (timeout|unavailable)"))
    return holder.writes - rejected <= (holder.value("count") or 0) <= holder.writes


def reported_at_exit(holder: Holder) -> None:
    """onError counts the increments, both puts, both edits and the upload."""
    holder.expect_line(f"exited with {holder.writes + 5} unanswered writes")


def offer_wins_a_round(holder: Holder) -> None:
    holder.call("sync", keys=["bid"], min_offers=1, timeout="30s")
    holder.scene.assertEqual(holder.value("bid"), "mine")


def edits_follow_reads(holder: Holder) -> None:
    holder.expect_line("'doc/changed'.*conflict")
    holder.expect(lambda: holder.value("doc/unchanged") == "mine", "the other edit commits")
    holder.scene.assertEqual(holder.value("doc/changed"), "rival")


def claim(holder: Holder) -> object:
    return holder.claims("lock")


def usable_claim(holder: Holder) -> object:
    return claim(holder) and holder.value("lock") == "mine"


def tasks(holder: Holder) -> object:
    """Those that are not back in the queue, or have lost an attempt."""
    return [task for task in holder.call("task_list")["tasks"]
            if task["stage"] not in ("ready", "done") or task.get("attempts")]


def busy_van(holder: Holder) -> object:
    van = holder.entities().get("van")
    return van and (van["status"], van["position"]) == ("busy", [3, 4])


def ephemeral_key(holder: Holder) -> object:
    return holder.value("status") == "mine"


def subscription_continues(holder: Holder) -> None:
    holder.call("put", key="news/later", value=1)
    holder.expect_line("^change .*news/missed")
    holder.expect_line("^change .*news/later")


def realtime_watch_continues(holder: Holder) -> None:
    holder.call("realtime_set", category="arena", key="ball", value=1)
    holder.expect_line("^realtime .*ball")


def area_watch_continues(holder: Holder) -> None:
    holder.call("presence_set", space="street", entity="visitor", position=[1, 1])
    holder.expect_line("^enter .*visitor")


def upload_continues(holder: Holder) -> None:
    """If the link stays down for longer than its timeout, the call fails and can be repeated."""
    holder.expect(lambda: holder.has_uploaded() or holder.lines("'model' failed"), "the call ends")
    if not holder.has_uploaded():
        holder.process.send("upload")
        holder.expect(holder.has_uploaded, "the repeated upload arrives")


@dataclasses.dataclass
class Row:
    close: Check
    scope: Check
    exception: Check
    restart: Check
    outage: Check


def write_row(at_end: Check, at_rejoin: Check) -> Row:
    """Node cannot send anything after an uncaught exception."""
    return Row(close=at_end, scope=at_end,
               exception=by_language(at_end, typescript=reported_at_exit),
               restart=at_rejoin, outage=at_rejoin)


def session_row(held: Probe, restart: Check, outage: Check | None = None,
                warning: Check | None = None) -> Row:
    """The C++ destructor and an uncaught exception in Node leave the session to time out."""
    left = both(warning, ends(held)) if warning else ends(held)
    return Row(close=released(held), scope=by_language(released(held), cpp=left),
               exception=by_language(released(held), cpp=left, typescript=left),
               restart=restart, outage=outage or restart)


# These are probed at each exit, before any cell waits for a session to time out.
RELEASABLE = (tasks, claim, ephemeral_key, Holder.entities, Holder.has_session)

# Each program loses its offer. Python raises WorkLost, and C++ examines the result of leave().
LOSS_CODES = {"close": {"cpp": 0, "typescript": 6}, "scope": {"cpp": 6, "typescript": 6}}

refusal_reported = reported("'taken'.*denied")
offer_reported = reported("1 unsettled offer.*bid")
claim_lost = both(reported("claim_lost.*lock|claim on 'lock' was lost"), ends(claim))

# The names are the kinds of ops/table/holdings.cc, and four that need no entry there.
TABLE = {
    "queued_write": write_row(
        at_end=delivered(all_writes),
        at_rejoin=by_language(delivered(all_writes), typescript=delivered(unrejected_writes))),
    "refusal": write_row(
        at_end=refusal_reported,
        at_rejoin=by_language(refusal_reported, typescript=reported("'taken' failed"))),
    "upload": write_row(at_end=delivered(Holder.has_uploaded), at_rejoin=upload_continues),
    "version": write_row(at_end=edits_follow_reads, at_rejoin=edits_follow_reads),
    "offer": Row(
        close=offer_reported, scope=offer_reported, exception=offer_reported,
        restart=offer_wins_a_round, outage=offer_wins_a_round),
    "prefetched_task": Row(
        close=released(tasks), scope=released(tasks),
        exception=by_language(released(tasks), typescript=ends(tasks)),
        restart=ends(tasks), outage=ends(tasks)),
    "claim": session_row(
        claim, warning=reported("(closed without leave|unreleased claim).*'lock'"),
        restart=by_language(restored(usable_claim), typescript=claim_lost), outage=claim_lost),
    "entity": session_row(
        Holder.entities, restart=restored(busy_van),
        outage=both(restored(busy_van), reported("entity_lost.*cart"))),
    "ephemeral_key": session_row(ephemeral_key, by_language(
        restored(ephemeral_key),
        typescript=both(reported("^ephemeral_lost .*status"), ends(ephemeral_key)))),
    "subscription": session_row(Holder.has_session, subscription_continues),
    "realtime_watch": session_row(Holder.has_session, realtime_watch_continues),
    "area_watch": session_row(Holder.has_session, by_language(
        area_watch_continues, typescript=reported("^watch_ended .*gate"))),
}


class Endings(Scene):
    def begin(self, ending: str) -> list[Holder]:
        holders = super().begin(ending)
        for holder in holders:
            for held in (claim, busy_van, ephemeral_key, Holder.has_session):
                self.assertTrue(held(holder), f"{holder.language}: {held.__name__}")
        return holders

    def check_column(self, holder: Holder) -> None:
        for name, row in TABLE.items():
            with self.subTest(language=holder.language, row=name):
                getattr(row, self.ending)(holder)

    def end_programs(self, ending: str) -> None:
        holders = self.begin(ending)
        for holder in holders:
            holder.process.send("prefetch", "upload", "edit", "write", "end")
            holder.process.close_input()
            code = holder.process.wait()
            expected = 1 if ending == "exception" else LOSS_CODES[ending].get(holder.language, 1)
            holder.expect(lambda: code == expected, f"exit code {code}", wait=False)
            holder.left_behind = {held: held(holder) for held in RELEASABLE}
        for holder in holders:
            self.check_column(holder)

    def cut_links(self, holders: list[Holder]) -> None:
        """Cuts each during its upload.

        Prefetched tasks return by themselves after 100 ms, so a slow machine may have none left.
        """
        for holder in holders:
            if holder.language == "typescript":
                holder.stall_upload()
                holder.run("prefetch")
            else:  # Python's calls wait behind an upload
                holder.run("prefetch")
                holder.stall_upload()
            holder.link.fail()

    def queue_writes(self, holders: list[Holder]) -> None:
        for holder in holders:
            holder.run("write")

    def rejoin(self, holders: list[Holder]) -> None:
        for holder in holders:
            holder.call("put", key="news/missed", value=1)
            holder.link.repair()
        for holder in holders:
            holder.expect(holder.has_session, "it rejoins")
            if holder.language == "typescript":
                holder.expect_line("^rejoined")
            holder.process.send("edit")
        for holder in holders:
            self.check_column(holder)

    def test_a_close_loses_nothing_silently(self) -> None:
        self.end_programs("close")

    def test_leaving_the_scope_loses_nothing_silently(self) -> None:
        self.end_programs("scope")

    def test_an_exception_loses_nothing_silently(self) -> None:
        self.end_programs("exception")

    def test_a_restart_loses_nothing_silently(self) -> None:
        holders = self.begin("restart")
        self.cut_links(holders)
        self.server.end()
        self.queue_writes(holders)
        self.start_coordinator()
        self.rejoin(holders)

    def test_a_long_outage_loses_nothing_silently(self) -> None:
        holders = self.begin("outage")
        self.cut_links(holders)
        self.queue_writes(holders)
        for holder in holders:
            holder.expect(lambda: not holder.has_session() and not claim(holder), "it times out")
            holder.call("presence_set", space="yard", entity="cart", position=[9, 9])
        self.rejoin(holders)

    def test_every_operation_has_its_row(self) -> None:
        paths = json.loads(self.out("reference", "openapi"))["paths"]
        operations = self.json("reference", "operations")["operations"]
        self.assertTrue(operations)
        for name in (operation["name"] for operation in operations):
            with self.subTest(operation=name):
                holds = paths[f"/v1/{name}"]["post"].get("x-waggle-holds")
                self.assertTrue(holds, "add the operation to ops/table/holdings.cc")
                for holding in holds:
                    if holding != {"rejoin": "nothing"}:
                        self.assertIn(holding["kind"], list(TABLE))


if __name__ == "__main__":
    program.main()
