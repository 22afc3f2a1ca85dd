"""Shards and swarms whose ports clients cannot reach."""

import socket

import program
from database_case import DatabaseCase, fetch
from postgres import wait_until
from proxy import NEAR, Proxy

HTTP = ("--http", "127.0.0.1:0")


class Reachability(DatabaseCase):
    def test_an_unreachable_node_is_reported_and_has_no_shard_until_it_is_repaired(self) -> None:
        bad = self.node("bad", *HTTP, "--cluster-shards", 2, "--cluster-advertise", NEAR)
        bad.wait_for_message("is unreachable; check --cluster-advertise")
        wait_until(lambda: all(self.shards("problem")), "the status")
        # The node reads its own report after the status command may have.
        wait_until(lambda: fetch(bad, "/readyz")[0] == 503, "the node to be unready")
        self.assertIn("failed health checks: cluster_shard", fetch(bad, "/readyz")[1])
        self.assertRegex(fetch(bad, "/metrics")[1], r'waggle_cluster_shard_served{shard="."} 0')
        ports = [int(address.rpartition(":")[2]) for address in self.shards("address")]

        self.node("good")
        self.await_shards("owner", ["good", "good"])
        for swarm in "xy":
            self.put("key", "value", "--swarm", swarm)
        self.assertEqual((self.shards("problem"), self.shards("standbys")), ([None] * 2, [0] * 2))
        self.assertIn("is unreachable", self.out("cluster", "status", *self.cluster))
        wait_until(lambda: fetch(bad, "/readyz")[0] == 200, "the node to forward again")

        def accepts(port: int) -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        wait_until(lambda: any(map(accepts, ports)), "the node to keep its port open")
        logged = len(bad.err.lines)
        self.addCleanup(Proxy(NEAR, "127.0.0.1", ports).close)
        bad.wait_for_message("reachable again")
        # The proxy lacks the new term's port, so the node keeps that shard for seconds only.
        bad.wait_for_message("serving on", since=logged)

    def test_a_drain_onto_an_unreachable_node_fails_and_is_undone(self) -> None:
        self.node("good")
        self.put("key", "value")
        self.node("bad", "--cluster-advertise", NEAR)
        for outcome in ("drain was cancelled", "no standby can take over"):
            refused = self.expect(5, "cluster", "drain", "good", *self.cluster)
            self.assertRegex(refused.stderr, f"{outcome}.*unreachable")
        self.await_shards("owner", ["good"])
        self.assertEqual(self.get("key"), "value")
        self.assertFalse(any(node["draining"] for node in self.admin("status")["nodes"]))

    def test_a_swarm_without_a_broadcast_port_is_reported(self) -> None:
        # Bound but not listening, so that only the node can take the port.
        with socket.socket() as reserved:
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            port = reserved.getsockname()[1]
            node = self.node("a", *HTTP,
                             config=f'[coordinator]\nbroadcast_ports = [{port}, {port}]\n')
            self.put("key", "value")
        node.wait_for_message("agents cannot join swarm 'default': no free port")
        self.assertRegex(self.out("health"), r"broadcast_ports +availability +warning")
        self.assertEqual(fetch(node, "/readyz")[0], 200)

        agent = self.agent("ada")
        self.assertIn("broadcast_ports", wait_until(lambda: self.shards("problem")[0], "status"))
        self.assertIn('waggle_health_check_status{check="joins"} 1', fetch(node, "/metrics")[1])
        self.assertEqual(fetch(node, "/readyz")[0], 200)
        agent.end()
        self.out("swarm", "rm", "default", "--yes")
        node.wait_for_message("every swarm has a broadcast port again")
        self.await_shards("problem", [None])


if __name__ == "__main__":
    program.main()
