"""Host names, resolved from a private hosts file in a mount namespace."""

import socket
import subprocess

import program

HOSTS = "::1 six.test\n::1 both.test\n127.0.0.1 both.test\n"
MOUNT = ("mount --bind hosts /etc/hosts && mount --bind nsswitch.conf /etc/nsswitch.conf && "
         'exec "$@"')
WITH_HOSTS = ("--map-root-user", "--mount", "sh", "-c", MOUNT, "sh")


class HostNames(program.Case):
    def setUp(self):
        super().setUp()
        (self.directory / "hosts").write_text(HOSTS)
        (self.directory / "nsswitch.conf").write_text("hosts: files\n")
        if subprocess.run(["unshare", *WITH_HOSTS, "true"], cwd=self.directory,
                          capture_output=True, timeout=program.PATIENCE).returncode != 0:
            self.skipTest("no mount namespaces")
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("no IPv6")

    def start_with_hosts(self, host, *arguments):
        port = self.endpoint.rpartition(":")[2]
        return self.start(*WITH_HOSTS, program.PROGRAM, *arguments, "--coordinator",
                          f"{host}:{port}", "--timeout", "10s", program="unshare")

    def assert_reachable(self, host):
        agent = self.start_with_hosts(host, "agent", "run", "--id", "ada")
        agent.wait_for("link", state="attached")
        command = self.start_with_hosts(host, "state", "put", "plan", "north", "--json")
        self.assertEqual(command.wait(), 0, command.messages)
        self.assertEqual(agent.ask(id=1, op="get", key="plan", at_least=1)["value"], "north")

    def test_a_name_with_only_an_ipv6_address_is_reached(self):
        self.serve("--memory", listen="tcp://[::1]:0")
        self.assert_reachable("six.test")

    def test_a_name_with_both_addresses_is_reached_over_ipv4(self):
        self.serve("--memory")
        self.assert_reachable("both.test")


if __name__ == "__main__":
    program.main()
