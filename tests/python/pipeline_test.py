"""A pipeline gives the results and stores the values that single calls would."""

import asyncio
import enum
import json

import waggle
from program import PATIENCE, Case, main


class Color(enum.IntEnum):
    RED = 1


def nested(depth):
    return [nested(depth - 1)] if depth else 0


class PipelineTest(Case):
    def setUp(self):
        super().setUp()
        self.serve(config='[[policy]]\nprefix = "live/"\nclass = "ephemeral"\n')
        self.ada = self.enterContext(waggle.Agent("ada", self.endpoint, timeout=PATIENCE))

    def test_each_write_has_its_own_reply(self):
        first = self.ada.put("first", 0)
        with self.ada.pipeline() as batch:
            self.assertEqual(batch.results, [])
            for number in range(1, 300):
                batch.put(f"k/{number}", number)
        self.assertEqual(len(batch._results), 1)  # they came as one range
        self.assertIs(type(batch.results), list)
        self.assertIs(batch.results, batch.results)
        self.assertEqual({type(reply) for reply in batch.results}, {waggle.Reply})
        self.assertEqual([json.dumps(reply) for reply in batch.results], [
            json.dumps({**first, "seq": first.seq + number, "revision": first.revision + number})
            for number in range(1, 300)])

    def test_an_eager_one_sends_while_it_is_filled_and_keeps_the_order(self):
        with self.ada.pipeline(eager=True) as batch:
            for number in range(300):
                batch.put("k", number)
            self.until(lambda: self.ada.get("k"), "the first writes have arrived")
            batch.get_record("k")
        revisions = [reply.revision for reply in batch.results[:-1]]
        self.assertEqual(revisions, list(range(revisions[0], revisions[0] + 300)))
        self.assertEqual(batch.results[-1].value, 299)
        with self.assertRaises(waggle.Rejected), self.ada.pipeline(atomic=True, eager=True):
            pass

    def test_an_eager_one_raises_a_refusal_at_its_end(self):
        async def fill():
            async with (waggle.AsyncAgent("bob", self.endpoint, timeout=PATIENCE) as bob,
                        bob.pipeline(eager=True) as batch):
                batch.put("taken", 2, if_absent=True)
                for _ in range(300):
                    batch.incr("n")

        self.ada.put("taken", 1)
        self.assertRaises(waggle.Conflict, asyncio.run, fill())
        self.until(lambda: self.ada.get_all() == {"taken": 1, "n": 300}, "the others apply")

    def test_an_eager_one_raises_a_bad_value_at_its_end_and_sends_nothing_later(self):
        with self.assertRaises(waggle.Rejected), self.ada.pipeline(eager=True) as batch:
            for number in range(300):
                batch.put(f"k{number}", float("nan") if number == 5 else number)
        self.assertEqual((number, self.ada.get_all()), (299, {}))

    def test_an_eager_one_sends_nothing_after_a_failed_upload(self):
        with self.assertRaises(waggle.Rejected), self.ada.pipeline(eager=True) as batch:
            for number in range(400):
                batch.put(*(("k" * 5000, bytes(2 << 20)) if number == 200 else ("k", number)))
        self.assertLess(self.ada.get("k"), 200)

    def test_an_eager_one_that_raises_releases_its_claims(self):
        with self.assertRaises(KeyError), self.ada.pipeline(eager=True) as batch:
            batch.claim("lock", ttl=600)
            for number in range(200):
                batch.put("k", number)
            self.until(lambda: self.ada.claim_list()["claims"], "it is granted")
            raise KeyError
        self.until(lambda: not self.ada.claim_list()["claims"], "it is released")

    def test_other_calls_keep_their_places_between_the_writes(self):
        with self.assertRaises(waggle.Conflict), self.ada.pipeline() as batch:
            for number, between in enumerate((
                    lambda: batch.put("0/a", 0, if_absent=True), lambda: batch.get_record("0/b"),
                    lambda: batch.task_add("t"), lambda: batch.delete("absent"),
                    lambda: batch.put("live/x", 1, ephemeral=True), lambda: batch.put("", 1),
                    lambda: batch.claim("c"))):
                for name in "abc":
                    batch.put(f"{number}/{name}", name)
                between()
        results = batch.results
        others = results[3::4]
        del results[3::4]
        self.assertEqual([reply.revision for reply in results],
                         [record["version"] for record in self.ada.list_records("?/?").records])
        self.assertEqual({tuple(reply) for reply in results}, {tuple(self.ada.put("k", 1))})
        conflict, read, task, unchanged, ephemeral, invalid, claim = others
        self.assertEqual(
            (conflict.code, read.value, unchanged.changed, ephemeral.key, invalid.code,
             claim.granted), ("conflict", "b", False, "live/x", "rejected", True))
        self.assertEqual(self.ada.task_show(task.task_id).title, "t")

    def test_the_writes_of_another_agent_do_not_shift_revisions(self):
        bob = self.enterContext(waggle.Agent("bob", self.endpoint, timeout=PATIENCE))
        with self.ada.pipeline() as batch:
            for number in range(3000):
                batch.put(f"k/{number:04}", number)
            for _ in range(3000):
                bob.nowait.incr("n")
        self.assertEqual([reply.revision for reply in batch.results],
                         [record["version"] for record in self.ada.list_records("k/*").records])

    def test_a_report_behind_other_writes_ends_its_task(self):
        task_id = self.ada.task_add("t").task_id
        with self.ada.next_task() as task:
            with self.ada.pipeline() as batch:
                for name in "abc":
                    batch.put(name, 1)
                batch.task_done(task_id, 7, token=task.token)
        self.assertEqual(self.ada.task_show(task_id).result, 7)

    def test_values_are_stored_alike_with_and_without_the_encoder(self):
        values = [None, True, -1, 2**63, 1.0, -0.0, 0.1, 1e22, 1.2345678901234567e20, 5e-324, "é\0",
                  b"\0\xff", {"b": [1.5, {}], "a": []}, {1: 2}, (1, 2), Color.RED, nested(60)]
        for number, value in enumerate(values):
            self.ada.put("single", value)
            for atomic in (False, True):
                with self.ada.pipeline(atomic=atomic) as batch:
                    batch.put(f"plain/{number}", value)
                with self.ada.pipeline(atomic=atomic) as batch:
                    batch.put(f"encoded/{number}", value)
                    batch.put("needs the encoder", 2**70)
                stored = [repr(self.ada.get(key, "absent"))
                          for key in ("single", f"plain/{number}", f"encoded/{number}")]
                self.assertEqual(stored, stored[:1] * 3)

    def test_an_interrupted_pipeline_undoes_the_answers_that_it_had(self):
        async def interrupted():
            async with waggle.AsyncAgent("bob", self.endpoint, timeout=PATIENCE) as bob:
                await bob.get("plan")
                self.ada.put("plan", "south")
                await bob.delta()

                async def send():
                    async with bob.pipeline() as batch:
                        batch.get_record("plan")
                        batch.put("", "no key")
                        batch.claim("free")
                        batch.claim("held", wait=PATIENCE)

                sending = asyncio.create_task(send())
                await asyncio.sleep(0)
                while "free" not in str(await bob.claim_list()):
                    await asyncio.sleep(0.01)
                sending.cancel()
                await asyncio.to_thread(self.ada.claim, "free", wait=PATIENCE)
                with self.assertRaises(waggle.Conflict):
                    await bob.put("plan", "north, then east", if_unchanged=True)

        self.ada.put("plan", "north")
        self.ada.claim("held")
        with self.assertLogs("waggle", "WARNING") as logged:
            asyncio.run(interrupted())
        self.assertEqual([record.reply["code"] for record in logged.records], ["rejected"])

    def test_an_offer_takes_its_timestamp_as_text(self):
        offers = [waggle.Offer("k", 1, timestamp="2020-01-01T00:00:00Z")]
        self.enterContext(waggle.Agent("bob", self.endpoint, on_state_request=lambda _: offers))
        self.ada.sync(["k"], timeout=PATIENCE)
        self.assertEqual(self.ada.get("k"), 1)

    def test_a_value_that_json_cannot_hold_sends_nothing(self):
        cycle = []
        cycle += [cycle, cycle]
        for value in (float("inf"), [float("nan")], "\ud800", {"\ud800": 1}, cycle, nested(80)):
            self.assertRaises(waggle.Rejected, self.ada.put, "k", value)
            with self.assertRaises(waggle.Rejected), self.ada.pipeline() as batch:
                batch.put("before", 1)
                batch.put("k", value)
        self.assertEqual(self.ada.get_all(), {})


if __name__ == "__main__":
    main()
