"""--coordinator with several addresses of a standalone coordinator."""

from program import Case, main


class EndpointList(Case):
    def test_commands_and_agents_skip_an_address_that_does_not_answer(self):
        self.serve("--memory")
        self.endpoint = f"ipc://{self.directory}/absent,{self.endpoint}"
        self.assertTrue(self.attached_agent("ada").ask(op="put", key="k", value="v", id=1)["ok"])
        self.assertEqual(self.out("state", "get", "k"), "v")
        self.assertEqual([one["agent"] for one in self.json("agent", "ls")["agents"]], ["ada"])

    def test_an_invalid_address_is_named(self):
        refused = self.expect(2, "status", "--coordinator", "ipc://absent,tcp://second")
        self.assertIn("'tcp://second' has no port", refused.stderr)


if __name__ == "__main__":
    main()
