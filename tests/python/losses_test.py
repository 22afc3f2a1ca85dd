"""Writes that fail while nobody waits for them, and the bounds of what an agent keeps."""

import contextlib
import os
import shutil
import signal
from unittest import mock

import waggle
from program import PATIENCE, Case, main

POLICY = """[[policy]]
prefix = "note/"
schema = '{"type": "object"}'
"""


class LossesTest(Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve(config=POLICY)
        self.data = self.directory / "ada"

    def join(self, name="ada", **options):
        options.setdefault("timeout", PATIENCE)
        return self.enterContext(waggle.Agent(name, self.endpoint, **options))

    def offline(self):
        return self.enterContext(waggle.Agent("ada", f"ipc://{self.directory}/nobody",
                                              data=self.data, offline=True, timeout=PATIENCE))

    def test_a_refused_write_of_an_earlier_run_is_logged_with_its_value(self):
        with self.assertNoLogs("waggle", "WARNING"), self.offline() as ada:
            ada.nowait.put("note/a", "from the train")
        with self.assertLogs("waggle", "WARNING") as logs:
            self.join(data=self.data).put("later", 1)
        self.assertIn("'note/a'", logs.output[0])
        self.assertEqual(logs.records[0].reply["returned"]["value"], "from the train")

    def test_a_refused_nowait_write_is_logged_unless_it_is_examined(self):
        ada = self.join()
        with self.assertLogs("waggle", "WARNING") as logs:
            self.assertRaises(waggle.Rejected, ada.nowait.put("note/seen", 1).result)
            self.assertIsInstance(ada.nowait.put("note/asked", 1).exception(), waggle.Rejected)
            ada.nowait.put("note/unseen", 1)
            ada.put("later", 1)
            self.until(lambda: logs.records, "the warning")
        self.assertEqual(len(logs.records), 1)
        self.assertIn("'note/unseen'", logs.output[0])
        self.assertRaisesRegex(waggle.WorkLost, "note/unseen", ada.close)

    def test_a_refusal_that_nobody_examined_is_kept(self):
        with self.assertLogs("waggle", "WARNING"), self.join(data=self.data) as ada:
            self.assertRaises(waggle.Rejected, ada.put, "note/seen", 1)
            ada.nowait.put("note/unseen", 2)
        [write] = self.offline().refused_list().writes
        self.assertEqual((write["key"], write["returned"]["value"]), ("note/unseen", 2))

    def test_closing_waits_for_the_writes_of_an_earlier_run(self):
        with self.offline() as ada:
            for _ in range(3000):
                ada.nowait.incr("n")
        self.join(data=self.data).close()
        self.assertEqual(self.out("state", "get", "n").strip(), "3000")

    def test_an_export_keeps_every_digit_of_a_counter(self):
        ada = self.join()
        ada.incr("cost", "12.5333333333333333")
        exported = ada.export().records
        ada.delete("cost")
        ada.import_(exported)
        self.assertEqual(self.out("state", "get", "cost").strip(), "12.5333333333333333")

    def test_a_write_that_is_refused_after_its_timeout_is_logged(self):
        ada = self.join()
        ada.timeout = 0.05
        self.server.signal(signal.SIGSTOP)
        self.assertRaises(waggle.Timeout, ada.put, "note/late", 1)
        with self.assertLogs("waggle", "WARNING") as logs:
            self.server.signal(signal.SIGCONT)
            self.until(lambda: logs.records, "the warning")
        self.assertIn("'note/late'", logs.output[0])
        self.assertRaisesRegex(waggle.WorkLost, "note/late", ada.close)

    def test_a_write_to_a_deleted_directory_fails_and_is_not_called_kept(self):
        ada = self.offline()
        ada.nowait.put("before", 1)
        ada.status()
        shutil.rmtree(self.data)
        with self.assertRaisesRegex(waggle.WaggleError, "moved, deleted or replaced"):
            ada.put("after", 1)
        with self.assertLogs("waggle", "WARNING") as logs:
            self.assertRaises(waggle.WorkLost, ada.close)
        self.assertIn("its data directory is gone", logs.output[-1])

    def test_a_memory_provider_notices_its_deleted_directory(self):
        memory = waggle.MemoryProvider(self.data)
        shutil.rmtree(self.data)
        self.assertRaises(waggle.Unavailable, memory.store, "swarm", "space", "key", 1)

    def test_a_relative_directory_survives_a_change_of_the_working_directory(self):
        with contextlib.chdir(self.directory):
            ada = self.join(data="ada")
        self.assertNotEqual(os.getcwd(), str(self.directory))
        self.assertTrue(ada.put("k", 1).ok)

    @mock.patch("waggle.streams.Feed.byte_capacity", 50_000)
    def test_unread_streams_are_bounded_in_bytes(self):
        ada = self.join()
        events = ada.events("change", timeout=PATIENCE)
        changes = ada.changes(timeout=PATIENCE)
        for number in range(30):
            ada.put("k", [number, "x" * 10_000])
            ada.delta()
        ada.close()
        self.assertRaises(waggle.Overloaded, list, events)
        numbers = [change.value[0] for change in changes]
        self.assertLessEqual(len(numbers), 6)
        self.assertEqual(numbers[-1], 29)


if __name__ == "__main__":
    main()
