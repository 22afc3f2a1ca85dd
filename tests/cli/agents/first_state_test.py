"""Reads by an agent that has not yet received the swarm's state."""

import program


class FirstState(program.Case):
    def test_reads_wait_for_the_state_unless_the_agent_wrote_the_key(self):
        server = self.serve()
        self.out("state", "put", "old", "1")
        server.end()
        agent = self.agent("a")
        agent.send({"op": "put", "key": "own", "value": "2"},
                   {"op": "get", "key": "own", "id": "own"},
                   {"op": "get", "key": "old", "timeout": "1m", "id": "patient"},
                   {"op": "get", "key": "old", "timeout": "50ms", "id": "get"},
                   {"op": "list", "glob": "ol*", "timeout": "50ms", "id": "list"})
        self.assertEqual(agent.wait_for("value", id="own")["value"], "2")
        for read in ("get", "list"):
            error = agent.wait_for("error", again=True, id=read)
            self.assertEqual(error["code"], "timeout")
            self.assertIn("has not received the swarm's state", error["text"])
        self.serve(listen=self.endpoint)
        self.assertEqual(agent.wait_for("value", id="patient")["value"], "1")


if __name__ == "__main__":
    program.main()
