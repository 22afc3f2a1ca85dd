"""Encrypted data directories with the real program: nothing is readable in them, every command that
reads a store needs the key, and a snapshot is the way from one key to another."""

import signal

import program

SECRET = "the nest is in the old oak"


class StoreKeys(program.Case):
    def setUp(self):
        super().setUp()
        self.store = self.directory / "coordinator"
        self.snapshot = self.directory / "bees.wsnap"
        self.key = self.new_key("store.key")
        self.other = self.new_key("other.key")

    def new_key(self, name):
        self.out("keys", "new", self.directory / name)
        return self.directory / name

    def stop(self, coordinator):
        coordinator.signal(signal.SIGTERM)
        self.assertEqual(coordinator.wait(), 0, coordinator.messages)

    def telling(self, *places):
        """The files in which the secret can be read."""
        files = [f for place in places for f in ([place] if place.is_file() else place.rglob("*"))
                 if f.is_file()]
        self.assertTrue(files)
        return [f.name for f in files if SECRET.encode() in f.read_bytes()]

    def refused(self, code, text, *arguments):
        self.assertIn(text, self.expect(code, *arguments).stderr)

    def test_an_encrypted_coordinator_from_its_first_start_to_a_change_of_its_key(self):
        coordinator = self.serve("--store-key", self.key)
        self.out("state", "put", "plan", SECRET)
        # The running coordinator knows the key, so the file is encrypted; to check it takes the key.
        self.refused(7, "--store-key", "snapshot", "save", self.snapshot, "--store", self.store)
        self.assertFalse(self.snapshot.exists())
        self.out("snapshot", "save", self.snapshot, "--store", self.store, "--store-key", self.key)
        self.stop(coordinator)
        self.assertEqual(self.telling(self.store, self.snapshot), [])

        serve = ("serve", "--listen", "tcp://127.0.0.1:0", "--data", self.store)
        self.refused(7, "is encrypted; pass its key file with --store-key", *serve)
        self.refused(7, "another key", *serve, "--store-key", self.other)
        for command in (("doctor",), ("snapshot", "save", self.directory / "more")):
            self.refused(7, "is encrypted", *command, "--store", self.store)
            self.out(*command, "--store", self.store, "--store-key", self.key)
        self.refused(7, "is encrypted", "snapshot", "verify", self.snapshot)
        self.out("snapshot", "verify", self.snapshot, "--store-key", self.key)
        self.out("snapshot", "info", self.snapshot, "--store-key", self.key)

        again = self.directory / "again"
        self.out("snapshot", "restore", self.snapshot, "--store", again, "--store-key", self.other,
                 "--snapshot-key", self.key)
        self.assertEqual(self.telling(again), [])
        self.serve("--data", again, config=f'[coordinator]\nstore_key = "{self.other}"\n')
        self.assertEqual(self.out("state", "get", "plan"), SECRET)
        self.out("compact")

    def test_a_plain_store_is_not_encrypted_on_the_quiet(self):
        coordinator = self.serve()
        self.out("state", "put", "plan", SECRET)
        self.stop(coordinator)
        self.assertNotEqual(self.telling(self.store), [])
        self.refused(1, "is not encrypted", "serve", "--listen", "tcp://127.0.0.1:0",
                     "--data", self.store, "--store-key", self.key)
        self.out("snapshot", "save", self.snapshot, "--store", self.store)
        again = self.directory / "again"
        for command in (("verify", self.snapshot), ("restore", self.snapshot, "--store", again)):
            self.refused(7, "--plain", "snapshot", *command, "--store-key", self.key)
            self.out("snapshot", *command, "--store-key", self.key, "--plain")
        self.assertEqual(self.telling(again), [])

    def test_an_agent_keeps_its_unsent_writes_encrypted(self):
        self.serve("--memory")
        data = self.directory / "scout"
        for _ in range(2):
            agent = self.attached_agent("scout", "--data", data, "--store-key", self.key)
            agent.send({"op": "put", "key": "plan", "value": SECRET, "id": 1})
            agent.wait_for("settled", id=1)
            agent.close_input()
            self.assertEqual(agent.wait(), 0)
        self.assertEqual(self.telling(data), [])
        self.refused(7, "is encrypted", "agent", "run", "--id", "scout", "--data", data)


if __name__ == "__main__":
    program.main()
