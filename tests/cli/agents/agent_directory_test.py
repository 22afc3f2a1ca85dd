"""An agent whose data directory disappears does not claim to keep its writes there."""

import shutil

from program import Case, main


class AgentDirectoryTest(Case):
    def start_offline(self, name):
        self.endpoint = f"ipc://{self.directory}/nobody"
        agent = self.agent(name, "--data", name, "--drain", "10ms")
        agent.send({"id": 1, "op": "put", "key": "before", "value": 1})
        agent.wait_for("queued", id=1)
        return agent, self.directory / name

    def test_no_write_is_queued_in_a_directory_that_is_gone(self):
        def move(path):
            path.rename(f"{path}.old")

        def replace(path):
            move(path)
            shutil.copytree(f"{path}.old", path)

        for name, harm in dict(deleted=shutil.rmtree, moved=move, replaced=replace,
                               emptied=lambda path: shutil.rmtree(path / "db")).items():
            with self.subTest(name):
                agent, path = self.start_offline(name)
                harm(path)
                agent.send({"id": 2, "op": "put", "key": "after", "value": 2})
                self.assertIn("moved, deleted or replaced",
                              agent.wait_for("link", state="ended")["text"])
                self.assertFalse(agent.wait_for("unsettled", id=2)["kept"])
                self.assertNotEqual(agent.wait(), 0)

    def test_earlier_writes_are_not_reported_as_kept(self):
        agent, path = self.start_offline("ada")
        shutil.rmtree(path)
        agent.close_input()
        self.assertFalse(agent.wait_for("unsettled", id=1)["kept"])
        self.assertFalse(agent.wait_for("left")["kept"])
        self.assertNotEqual(agent.wait(), 0)
        self.assertIn("the data directory is gone", agent.messages)


if __name__ == "__main__":
    main()
