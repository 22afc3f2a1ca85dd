"""A run of --on-state-request or --on-proposal that hangs spares the later ones."""

from program import PATIENCE, Case, main


class HungCommandTest(Case):
    def agent_that_hangs(self, flag, answer):
        self.serve()
        script = f"if grep -q stuck; then touch hung; sleep 600; fi; echo '{answer}'"
        return self.attached_agent("ada", flag, script, "--drain", "10ms")

    def wait_until_hung(self):
        self.until((self.directory / "hung").exists, "the first run")

    def test_a_round_is_answered_while_the_run_for_an_open_round_hangs(self):
        ada = self.agent_that_hangs("--on-state-request", '{"key":"k","value":7}')
        self.start("sync", "stuck", "--timeout", "10m", "--coordinator", self.endpoint)
        self.wait_until_hung()
        self.out("sync", "k", "--timeout", f"{int(PATIENCE) - 10}s")
        self.assertEqual(self.out("state", "get", "k").strip(), "7")
        ada.close_input()
        self.assertEqual(ada.wait(), 0)

    def test_a_proposal_gets_its_vote_while_an_earlier_run_hangs(self):
        ada = self.agent_that_hangs("--on-proposal", "for")
        self.out("propose", "stuck", "--for", "1h")
        self.wait_until_hung()
        self.assertEqual(self.json("propose", "go", "--for", "1h", "--wait")["state"], "approved")
        ada.close_input()
        self.assertEqual(ada.wait(), 0)


if __name__ == "__main__":
    main()
