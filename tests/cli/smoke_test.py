"""A short check of an installed program, or of one built against other library versions.

WAGGLE_OTHER_PROGRAM names a second build that must be able to share a store with this one.
"""

import os
import signal
from unittest import mock

import program


class Smoke(program.Case):
    def test_a_sync_round_settles_a_key_and_a_delta_sync_returns_only_that_key(self):
        self.serve()
        self.out("state", "put", "earlier", "value")
        for name in ("ada", "bob"):
            agent = self.attached_agent(name)
            agent.send({"op": "offer", "key": "site", "value": name, "id": 1})
            agent.wait_for("offered", id=1)
        report = self.json("sync", "site")
        self.assertEqual(report["outcome"], "resolved")
        self.assertCountEqual(report["answered"], ["ada", "bob"])
        self.assertEqual(self.out("state", "get", "site"), "bob")
        delta = self.out("delta", "--since", 1)
        self.assertRegex(delta, "site.*bob")
        self.assertNotIn("earlier", delta)

    def test_an_empty_argument_is_a_value(self):
        self.serve("--memory")
        self.out("state", "put", "k", "", input="must not be read")
        self.assertEqual(self.out("state", "get", "k"), "")

    def check_reopening(self, *options):
        """Each start flushes the previous log into tables, which the next start must read."""
        this = program.PROGRAM
        other = os.environ.get("WAGGLE_OTHER_PROGRAM", this)
        for count, build in enumerate((this, this, other, this)):
            with mock.patch.object(program, "PROGRAM", build):
                coordinator = self.serve(*options)
            for earlier in range(count):
                self.assertEqual(self.out("state", "get", f"k{earlier}"), f"v{earlier}")
            self.out("state", "put", f"k{count}", f"v{count}")
            coordinator.signal(signal.SIGTERM)
            self.assertEqual(coordinator.wait(), 0, coordinator.messages)
        self.assertTrue(list(self.directory.glob("coordinator/db/*.sst")))

    def test_a_store_survives_flushes_and_reopening(self):
        self.check_reopening()

    def test_an_encrypted_store_survives_flushes_and_reopening(self):
        self.out("keys", "new", "store.key")
        self.check_reopening("--store-key", self.directory / "store.key")


if __name__ == "__main__":
    program.main()
