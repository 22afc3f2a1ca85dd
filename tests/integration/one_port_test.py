"""An agent that can reach only the coordinator's main port."""

import socket

import proxy
from inbox import program


class OnePort(program.Case):
    def setUp(self):
        super().setUp()
        # Reserve the broadcast port on the proxy's address, so that connecting to it fails.
        closed = self.enterContext(socket.socket())
        closed.bind((proxy.NEAR, 0))
        broadcast = closed.getsockname()[1]
        self.serve(config='[[policy]]\nprefix = "here/"\nclass = "ephemeral"\ntime_to_live = "1h"',
                   env=program.environment(WAGGLE_BROADCAST_PORTS=f"{broadcast}-{broadcast}"))
        port = int(self.endpoint.rsplit(":", 1)[1])
        self.proxy = proxy.Proxy(proxy.NEAR, "127.0.0.1", [port])
        self.addCleanup(self.proxy.close)
        self.endpoint = f"tcp://{proxy.NEAR}:{port}"

    def check_agent(self, *arguments):
        agent = self.attached_agent("far", "--changes", *arguments)
        agent.wait_for("caught_up")
        self.out("state", "put", "k", "v")
        self.assertEqual(agent.wait_for("change")["source"], "update")
        agent.send({"op": "put", "key": "here/far", "value": 1, "ephemeral": True})
        agent.wait_for("ephemeral")
        agent.send({"op": "offer", "key": "choice", "value": "far"})
        agent.wait_for("offered")
        self.out("sync", "choice")
        self.assertTrue(agent.wait_for("offer_settled")["took"])
        self.proxy.cut()
        agent.wait_for("link", state="attached")
        agent.send({"op": "put", "key": "k", "value": "w", "id": "again"})
        self.assertTrue(agent.wait_for("settled", id="again")["ok"])

    def test_a_full_replica_falls_back_by_itself(self):
        self.check_agent()

    def test_a_partial_replica_needs_no_second_port(self):
        self.check_agent("--subscribe", "*")


if __name__ == "__main__":
    program.main()
