"""`agent run` fails if its work was refused, invalid or dropped, and says what may still apply."""

import json
import signal
import time
from typing import Any

import program

OFFLINE = ("--coordinator", "ipc://nobody", "--drain", "0s")


class ExitCodes(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve()

    def run_lines(self, code: int, calls: list[dict[str, Any]], *options: str) -> list[Any]:
        done = self.expect(code, "agent", "run", "--id", "ada", *options,
                           input="".join(json.dumps(call) + "\n" for call in calls))
        return [json.loads(line) for line in done.stdout.splitlines()]

    def test_refused_invalid_and_dropped_work_fails(self) -> None:
        self.out("state", "incr", "visits")
        self.run_lines(1, [{"op": "put", "key": "visits", "value": "many"}], "--drain", "1m")
        self.run_lines(4, [{"op": "put", "key": "k", "value": 1, "if_version": 9}], "--drain", "1m")
        self.run_lines(1, [{"op": "putt"}])
        self.run_lines(1, [{"op": "get"}])
        self.run_lines(6, [{"op": "offer", "key": "jobs", "value": 1}], "--data", "ada")

    def test_a_withdrawn_offer_and_an_empty_queue_are_no_failures(self) -> None:
        calls: list[dict[str, Any]] = [{"op": "offer", "key": "jobs", "value": 1},
                                       {"op": "withdraw", "key": "jobs"}, {"op": "task_claim"}]
        self.run_lines(0, calls, "--drain", "1m")
        self.run_lines(3, calls, "--drain", "1m", "--strict")

    def test_an_offer_whose_outcome_is_on_its_way_is_not_lost(self) -> None:
        for number in range(5):
            ada = self.attached_agent("ada")
            ada.ask(op="offer", key="jobs", value=number)
            self.out("sync", "jobs")
            ada.close_input()
            self.assertEqual(ada.wait(), 0, ada.messages)

    def test_every_write_of_a_busy_agent_is_reported_as_kept(self) -> None:
        document = {f"f{number}": {"v": number} for number in range(3000)}
        self.run_lines(0, [{"op": "put", "key": "doc", "value": document}],
                       "--data", "ada", "--drain", "1m")
        calls = [{"op": "patch", "key": "doc", "patch": {"step": step}} for step in range(300)]
        events = self.run_lines(0, calls, "--data", "ada", *OFFLINE)
        self.assertEqual([one["kept"] for one in events if one["event"] == "unsettled"],
                         [True] * 300)

    def test_a_lost_write_may_still_apply_only_if_it_was_sent(self) -> None:
        events = self.run_lines(6, [{"op": "incr", "key": "n"}], *OFFLINE)
        self.assertIn({"event": "unsettled", "kept": False}, events)
        ada = self.attached_agent("ada", "--drain", "0s")
        ada.ask(op="incr", key="n")
        self.server.signal(signal.SIGSTOP)
        ada.send({"op": "incr", "key": "n"})
        ada.close_input()
        self.assertEqual(ada.wait(), 6)
        self.assertIn({"event": "unsettled", "kept": False, "maybe_kept": True}, ada.events)

    def test_the_drain_lasts_while_direct_calls_succeed(self) -> None:
        ada = self.attached_agent("ada", "--timeout", "2s")
        ada.ask(op="delta")
        ada.send(*({"op": "health", "id": number} for number in range(1000)))
        self.server.signal(signal.SIGSTOP)
        ada.close_input()
        for _ in range(10):  # longer than the drain and each call's own time
            self.server.signal(signal.SIGSTOP)
            time.sleep(0.7)
            answered = ada.out.unread()
            self.server.signal(signal.SIGCONT)
            # On a busy machine, a fixed time may pass before the coordinator runs.
            while ada.out.unread() == answered and ada.process.poll() is None:
                time.sleep(0.001)
        self.assertEqual(ada.wait(), 0, ada.messages)
        self.assertEqual(sum(event["event"] == "result" for event in ada.events), 1000)


if __name__ == "__main__":
    program.main()
