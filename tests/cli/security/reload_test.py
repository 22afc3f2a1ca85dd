"""Keys, tokens and access rules follow their files without a signal, each on its own."""

import http.client
import urllib.parse

import program

RULES = '[[rule]]\nagents = ["*"]\nallow = [{}]\n'


class Reload(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.issue_keys("ada", "bob")
        self.tokens = {name: self.out("token", "new", name, "--tokens", "tokens").strip()
                       for name in ("ada", "bob", "web")}
        (self.directory / "rules").touch(0o600)
        (self.directory / "rules").write_text(RULES.format('"read", "write"'))
        self.server = self.serve("--memory", "--key", "hive.key", "--access-rules", "rules",
                                 "--http", "127.0.0.1:0", "--http-tokens", "tokens")

    def exit_code(self, agent: str, *command: str) -> int:
        keys = ("--key", f"{agent}.key", "--coordinator-key", "hive.key.pub")
        return int(self.waggle(*command, *keys, patient=True).returncode)

    def status(self, agent: str, path: str = "/v1/whoami") -> int:
        address = urllib.parse.urlsplit(self.server.ready["http"]).netloc
        connection = http.client.HTTPConnection(address, timeout=program.PATIENCE)
        self.addCleanup(connection.close)
        connection.request("GET", path, headers={"Authorization": f"Bearer {self.tokens[agent]}"})
        return connection.getresponse().status

    def spoil(self, name: str) -> None:
        with open(self.directory / name, "a") as file:
            file.write("nonsense\n")
        self.server.wait_for_message(f"cannot be reloaded in full: {name}:")

    def await_only_bob_refused(self) -> None:
        """A reload of the tokens reads the revoked keys too, and may come one poll earlier."""
        self.until(lambda: self.exit_code("bob", "status") == 7, "the key is refused")
        self.assertEqual(self.exit_code("ada", "status"), 0)

    def test_a_key_and_its_tokens_are_revoked_while_the_other_files_are_broken(self) -> None:
        self.spoil("rules")
        self.spoil("tokens")
        self.out("keys", "revoke", "--id", "bob", "--authorized-keys", "authorized_keys")
        self.until(lambda: self.status("bob") == 401, "the token is refused")
        self.await_only_bob_refused()
        self.assertEqual(self.status("ada"), 200)

    def test_a_token_is_revoked_while_the_other_files_are_broken(self) -> None:
        self.out("keys", "revoke", "--id", "bob", "--authorized-keys", "authorized_keys")
        self.until(lambda: self.status("bob") == 401, "the key's token is refused")
        self.spoil("rules")
        (self.directory / "authorized_keys").unlink()
        self.server.wait_for_message("is missing")
        self.out("token", "revoke", "web", "--tokens", "tokens")
        self.until(lambda: self.status("web") == 401, "the token is refused")
        self.assertEqual([self.status(agent) for agent in ("ada", "bob")], [200, 401])

    def test_an_invalid_line_does_not_delay_a_revocation_in_its_own_file(self) -> None:
        self.spoil("tokens")
        self.spoil("authorized_keys")
        for command in (("token", "revoke", "web", "--tokens", "tokens"),
                        ("keys", "revoke", "--id", "bob", "--authorized-keys", "authorized_keys")):
            self.assertIn("still has an invalid line", self.expect(0, *command).stderr)
            self.assertRegex(self.expect(1, *command).stderr, r"s:\d+: expected")
        for agent in "web", "bob":
            self.until(lambda agent=agent: self.status(agent) == 401, "the token is refused")
        self.await_only_bob_refused()
        self.assertEqual((self.status("ada"), self.exit_code("ada", "health")), (200, 5))

    def test_a_broken_file_fails_health_until_it_is_fixed_but_the_server_stays_ready(self) -> None:
        self.spoil("rules")
        self.until(lambda: self.exit_code("ada", "health") == 5, "health fails")
        self.assertEqual(self.status("ada", "/readyz"), 200)
        self.assertEqual(self.exit_code("ada", "state", "put", "plan", "north"), 0)
        (self.directory / "rules").write_text(RULES.format('"read"'))
        self.until(lambda: self.exit_code("ada", "health") == 0, "health passes")
        self.assertEqual(self.exit_code("ada", "state", "put", "plan", "south"), 7)


if __name__ == "__main__":
    program.main()
