"""Other spellings of commands and flags do what the documented ones do."""

import program


class Aliases(program.Case):
    def test_list_and_limit(self):
        self.serve("--memory")
        for key in "abc":
            self.out("state", "put", key, "1")
        self.assertEqual(self.out("state", "list").split(), ["a", "b", "c"])
        self.assertEqual(self.out("state", "ls", "--limit", "2").split(), ["a", "b"])
        swarms = self.json("swarm", "list")["swarms"]
        self.assertEqual([swarm["keys"] for swarm in swarms], [3])

    def test_since_and_from(self):
        self.serve("--memory")
        for key in "ab":
            self.out("state", "put", key, "1")
        self.assertEqual(self.out("delta", "--from=1"), self.out("delta", "--since", "1"))
        self.assertEqual(self.out("tail", "--since", "1", "--count", "1"),
                         self.out("tail", "--from", "1", "--count", "1"))

    def test_as_and_id_name_an_agent_but_never_a_task(self):
        self.serve("--memory")
        self.assertIn('"agent":"ada"', self.out("agent", "run", "--as", "ada", input=""))
        self.out("task", "add", "t", "--id", "first")
        self.assertIn("has no flag --id", self.expect(2, "task", "claim", "--id", "fetch").stderr)
        self.assertEqual(self.json("task", "show", "first")["stage"], "ready")
        self.assertIn("has no flag --as", self.expect(2, "task", "add", "t", "--as", "ada").stderr)

    def test_capabilities_have_one_spelling(self):
        self.serve("--memory")
        self.out("task", "add", "build", "--id", "t1", "--can", "rust")
        self.expect(3, "task", "claim", "--capabilities", "go")
        self.assertIn("t1", self.out("task", "claim", "--capability", "rust"))

    def test_data_and_store(self):
        store = self.directory / "store"
        server = self.start("serve", "--json", "--listen", "tcp://127.0.0.1:0", "--store", store)
        server.wait_for("ready")
        server.end()
        self.out("doctor", "--data", store)

    def test_policies_take_the_strategy_names_of_real_time_updates(self):
        self.serve("--memory", config='[[policy]]\nprefix = "old"\nstrategy = "keep_old"\n'
                                      '[[policy]]\nprefix = "new"\nstrategy = "merge"\n'
                                      'otherwise = "last_write_wins"\n')
        ada = self.attached_agent("ada")
        for key, kept in ("new", "second"), ("old", "first"):
            self.out("state", "put", key, "first")
            ada.ask(op="offer", key=key, value="second", base=0, id=key)
            self.waggle("sync", key)
            self.assertEqual(self.out("state", "get", key).strip(), kept)

    def test_real_time_updates_take_the_strategy_names_of_policies(self):
        self.serve("--memory")
        agent = self.attached_agent("ada")
        for strategy, kept in ("lww", 2), ("keep", 1):
            self.out("realtime", "set", "game", strategy, "1", "--strategy", strategy)
            reply = agent.ask(op="realtime_set", category="game", key=strategy, value=2,
                              expected_version=0, strategy=strategy, id=strategy)
            self.assertEqual(reply["value"], kept)


if __name__ == "__main__":
    program.main()
