"""Discovery by beacon. Every process runs in a private network namespace."""

import namespaces
import network
from inbox import program

ANYWHERE = "tcp://0.0.0.0:0"


def setUpModule():
    network.enter_or_skip()


class Discovery(program.Case):
    def setUp(self):
        super().setUp()
        self.network = network.Network(self)
        self.enterContext(self.network.host())

    def hive(self, *arguments):
        with self.network.host() as host:
            server = self.serve("--memory", "--insecure-listen", *arguments, listen=ANYWHERE)
        server.address = self.endpoint.replace("0.0.0.0", host.address)
        self.endpoint = "auto"
        return server

    def test_clients_and_agents_find_the_coordinator(self):
        server = self.hive("--beacon")
        self.out("state", "put", "k", "v")
        agent = self.attached_agent("scout")
        agent.send({"op": "get", "key": "k"})
        agent.wait_for("value", value="v")
        server.process.terminate()
        self.assertEqual(server.wait(), 0)

    def test_a_coordinator_is_silent_unless_asked(self):
        self.hive()
        self.assertIn("--beacon", self.expect(5, "status").stderr)

    def test_two_coordinators_need_different_ports(self):
        first, second = self.hive("--beacon"), self.hive("--beacon")
        refusal = self.waggle("status").stderr
        self.assertIn(first.address, refusal)
        self.assertIn(second.address, refusal)
        self.hive("--beacon", "--beacon-port", "4700")
        self.out("status", "--coordinator", "auto:4700")

    def test_the_key_selects_the_coordinator(self):
        self.issue_keys("scout")
        self.hive("--beacon")
        trusted = self.hive("--beacon", "--key", "hive.key")
        keys = ("--key", "scout.key", "--coordinator-key", "hive.key.pub")
        self.out("state", "put", "k", "v", *keys)
        self.out("state", "get", "k", "--coordinator", trusted.address, *keys)
        self.expect(3, "state", "get", "k")

    def test_unusable_settings_are_refused(self):
        serve = ("serve", "--memory", "--beacon", "--listen", "tcp://127.0.0.1:0")
        self.assertIn("cannot reach", self.waggle(*serve).stderr)
        self.expect(2, *serve, "--beacon-port", "65536")
        self.expect(2, "status", "--coordinator", "auto:0")
        unknown = program.environment(HOME=self.directory, ZSYS_INTERFACE="missing")
        self.assertIn("ZSYS_INTERFACE",
                      self.expect(5, "status", "--coordinator", "auto", env=unknown).stderr)


if __name__ == "__main__":
    namespaces.main()
