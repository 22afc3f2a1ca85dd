"""Presence keeps its privacy over HTTP and MCP."""

import json

import program
from http_case import HttpCase

MOVE = {"space": "yard", "entity": "van", "at": [12, 34]}
BLURRED = {**MOVE, "privacy": {"precision": 100}}
MISSPELLED = {**MOVE, "privacy": {"precison": 100}}


class Presence(HttpCase):
    def new_token(self, agent):
        return self.out("token", "new", agent, "--tokens", "tokens").strip()

    def set(self, arguments, headers=None):
        return self.fetch("/v1/presence_set", arguments, headers).text

    def assert_failure_blocks(self, send):
        self.assertIn("precison", send(MISSPELLED))
        self.assertIn("give its privacy settings", send(MOVE))
        self.assertEqual(self.call("/v1/presence_near?space=yard")["entities"], [])
        send(BLURRED)
        send({**MOVE, "at": [112, 34]})
        found, = self.call("/v1/presence_near?space=yard&since=2020-01-01T00:00:00Z")["entities"]
        self.assertEqual(found["position"], [150, 50])

    def test_failed_privacy_blocks_later_requests(self):
        self.serve_http()
        self.assert_failure_blocks(self.set)

    def test_failed_privacy_blocks_later_requests_with_idempotency_keys(self):
        self.serve_http()
        keys = iter("abcd")
        self.assert_failure_blocks(lambda call: self.set(call, {"Idempotency-Key": next(keys)}))

    def test_failed_privacy_blocks_a_member(self):
        self.serve_http()
        member = {"Waggle-Member": self.call("/v1/members", {"id": "ada"})["member"]}
        self.assert_failure_blocks(lambda call: self.set(call, member))

    def test_failed_privacy_blocks_an_mcp_session(self):
        self.serve_http()

        def rpc(method, headers=None, **params):
            message = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
            return self.fetch("/mcp", message, headers)

        session = rpc("initialize", protocolVersion="2025-11-25").headers["Mcp-Session-Id"]
        self.assert_failure_blocks(lambda call: rpc(
            "tools/call", {"Mcp-Session-Id": session}, name="presence_write",
            arguments={"action": "presence_set", **call}).text)

    def test_privacy_that_the_access_rules_denied_blocks_updates_once_they_are_allowed(self):
        rules = self.directory / "rules.toml"
        rule = '[[rule]]\nagents = ["*"]\nallow = ["read", "write"]\n'
        rules.write_text(rule + 'keys = ["plan"]\n')
        self.serve_http("--access-rules", rules)
        self.put("plan")
        self.assertEqual(json.loads(self.set(BLURRED))["code"], "denied")
        rules.write_text(rule)
        self.reload("access rules reloaded")
        self.assertIn("give its privacy settings", self.set(MOVE))

    def test_a_reader_can_block_few_entities_and_is_warned_beyond_that(self):
        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nkeys = ["plan"]\nallow = ["read", "write"]\n')
        self.serve_http("--access-rules", rules)
        self.put("plan")
        many = [{"entity": f"e{n}"} for n in range(10_000)]
        reply = self.set({"space": "yard", "entities": many, "privacy": "blur"})
        self.assertNotIn("may be published", reply)
        for call in BLURRED, MISSPELLED:
            self.assertIn("may be published", self.set(call))

    def test_an_agent_does_not_restore_privacy_that_a_request_replaced(self):
        self.token = self.new_token("ada")
        self.serve_http("--http-tokens", "tokens")
        ada = self.attached_agent("ada")
        ada.ask(id=1, op="presence_set", **MOVE, privacy={"precision": 1})
        self.call("/v1/presence_set", BLURRED)
        self.server.end()
        self.serve(listen=self.endpoint)
        self.assertEqual(ada.ask(id=2, op="presence_near", space="yard")["entities"], [])
        self.assertIn("another process", str(ada.ask(id=3, op="presence_set", **MOVE)))
        ada.ask(id=4, op="presence_set", **BLURRED)
        found, = ada.ask(id=5, op="presence_near", space="yard")["entities"]
        self.assertEqual(found["position"], [50, 50])

    def test_a_new_token_gets_no_trail_from_before_it(self):
        self.token, old = self.new_token("ada"), self.new_token("bob")
        self.serve_http(config='[http]\ntokens = "tokens"\n')
        for x in 1, 2:
            self.set({**MOVE, "at": [x, 0], "trail": "1h"})
        new, owner = self.new_token("eve"), self.new_token("ada")
        self.reload()
        for self.token, expected in (old, [1, 2]), (new, [2]), (owner, [1, 2]):
            trail = self.call("/v1/presence_trail?space=yard&entity=van")
            self.assertEqual([point["position"][0] for point in trail["points"]], expected)
            self.assertEqual("truncated" in trail, self.token == new)


if __name__ == "__main__":
    program.main()
