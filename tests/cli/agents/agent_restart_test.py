"""An agent without a data directory gets its id back after a crash."""

import program


class AgentRestart(program.Case):
    def test_the_id_is_free_once_the_old_connection_is_closed(self):
        # With the default heartbeat the old session outlives the test.
        coordinator = self.start("serve", "--json", "--memory", "--listen", "tcp://127.0.0.1:0")
        self.endpoint = coordinator.wait_for("ready")["endpoint"]
        first = self.attached_agent("a")
        rival = self.agent("a")
        self.assertIn("id_in_use", rival.wait_for("link", state="lost")["text"])
        rival.end()
        first.end()
        self.attached_agent("a")
        self.assertNotIn("leases_expired", self.json("status")["counters"])


if __name__ == "__main__":
    program.main()
