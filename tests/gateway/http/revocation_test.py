"""Revoking an agent's key revokes its tokens."""

import program
from http_case import HttpCase

KEYS = ("--authorized-keys", "authorized")


class Revocation(HttpCase):
    def setUp(self):
        super().setUp()
        self.out("keys", "new", "hive.key")
        self.authorize("first.key")
        self.ada, self.scraper = self.new_token("ada"), self.new_token("scraper")
        self.start_server()

    def start_server(self):
        self.serve_http("--key", "hive.key", "--http-tokens", "tokens", *KEYS)

    def authorize(self, key, *arguments):
        self.out("keys", "new", key)
        self.out("keys", "authorize", key + ".pub", "--id", "ada", *KEYS, *arguments)

    def new_token(self, agent, *arguments):
        return self.out("token", "new", agent, "--tokens", "tokens", *arguments).strip()

    def revoke(self, *arguments):
        self.out("keys", "revoke", *arguments, *KEYS)
        self.reload()

    def statuses(self, *tokens):
        return [self.fetch("/v1/whoami", headers={"Authorization": f"Bearer {token}"}).status
                for token in tokens]

    def test_the_tokens_stay_revoked_after_a_restart_and_with_a_new_key(self):
        self.revoke("--id", "ada")
        self.assertEqual(self.statuses(self.ada, self.scraper), [401, 200])
        self.authorize("second.key")
        fresh = self.new_token("ada")
        self.server.end()
        self.start_server()
        self.assertEqual(self.statuses(self.ada, self.scraper, fresh), [401, 200, 200])

    def test_a_token_without_an_issue_time_is_revoked(self):
        file = self.directory / "tokens"
        lines = file.read_text().splitlines(keepends=True)
        file.write_text("".join(line for line in lines if not line.startswith("#")))
        self.revoke("first.key.pub")
        self.assertEqual(self.statuses(self.ada, self.scraper), [401, 200])

    def test_rotating_a_key_keeps_the_tokens(self):
        self.authorize("second.key")
        self.revoke("first.key.pub")
        self.assertEqual(self.statuses(self.ada), [200])

    def test_a_key_for_one_swarm_revokes_the_tokens_that_enter_it(self):
        for swarm in "a", "b":
            self.authorize(swarm + ".key", "--swarm", swarm)
        self.revoke("first.key.pub")
        tokens = [self.new_token("ada", "--swarm", swarm) for swarm in "ab"]
        tokens.append(self.new_token("ada"))
        self.revoke("a.key.pub")
        self.assertEqual(self.statuses(*tokens), [401, 200, 401])

    def test_removing_a_token_removes_its_issue_time(self):
        for agent in "ada", "scraper":
            self.out("token", "revoke", agent, "--tokens", "tokens")
        self.assertEqual((self.directory / "tokens").read_text(), "")


if __name__ == "__main__":
    program.main()
