"""MCP at /mcp, at the level of HTTP requests."""

import json
from concurrent.futures import ThreadPoolExecutor

import program
from http_case import HttpCase

STATELESS = "2026-07-28"
RULES = """
[[rule]]
agents = ["ada"]
allow = ["read", "write", "claim"]

[[rule]]
agents = ["guest"]
keys = ["open/*"]
allow = ["read", "write"]
"""


def message(method, number=1, **params):
    return {"jsonrpc": "2.0", "id": number, "method": method, "params": params}


def stateless(method, revision=STATELESS, **params):
    """The body and the headers of a request without a session."""
    meta = {"io.modelcontextprotocol/protocolVersion": revision,
            "io.modelcontextprotocol/clientCapabilities": {}}
    return message(method, _meta=meta, **params), {
        "MCP-Protocol-Version": revision, "Mcp-Method": method, "Mcp-Name": params.get("name", "")}


def content(text):
    return json.loads(text)["result"]["structuredContent"]


class McpHttpCase(HttpCase):
    def initialize(self, query="", revision="2025-11-25"):
        """Returns the headers of a new session."""
        response = self.fetch("/mcp" + query, message("initialize", protocolVersion=revision))
        self.assertEqual(response.status, 200, response.text)
        return {"Mcp-Session-Id": response.headers["Mcp-Session-Id"]}

    def begin_tool(self, session, tool, number=1, **arguments):
        return self.begin("/mcp", message("tools/call", number, name=tool, arguments=arguments),
                          session)

    def tool(self, session, tool, **arguments):
        return content(self.begin_tool(session, tool, **arguments).getresponse().read())

    def ping_status(self, session):
        return self.fetch("/mcp", message("ping"), session).status

    def holders(self):
        return [claim["holder"] for claim in self.call("/v1/claim_list")["claims"] if claim["held"]]


class Restarted(McpHttpCase):
    def test_a_session_takes_the_place_of_one_whose_stream_has_closed(self) -> None:
        self.serve_http("--memory")
        first = self.initialize("?id=ada")
        stream = self.begin("/mcp", None, first).getresponse()
        second = self.initialize("?id=ada")
        stream.close()
        self.await_metrics({"http_streams": 0})
        self.initialize("?id=ada")
        self.assertEqual([self.ping_status(first), self.ping_status(second)], [404, 200])
        self.assertEqual(sorted(one["agent"] for one in self.call("/v1/agent_list")["agents"]),
                         ["ada", "ada~2"])


class Restored(McpHttpCase):
    def notices(self, session: dict[str, str]) -> list[str]:
        result = self.tool(session, "state_read", action="get", key="plan")
        return [notice["event"] for notice in result.get("notices", [])]

    def test_a_new_session_is_warned_once_that_writes_may_be_gone(self) -> None:
        self.serve_http("--data", "old")
        self.put("plan", "north")
        self.assertEqual(self.notices(self.initialize()), [])
        self.out("snapshot", "save", "saved", "--store", "old")
        self.out("snapshot", "restore", "saved", "--store", "new")
        self.serve_http("--data", "new")
        for query in "", "?swarm=lost":
            session = self.initialize(query)
            self.assertEqual([self.notices(session), self.notices(session)], [["new_epoch"], []])


class Anonymous(McpHttpCase):
    def setUp(self):
        super().setUp()
        self.serve_http("--memory")

    def test_only_the_revision_with_batches_accepts_them(self):
        incr = {"name": "state_write", "arguments": {"action": "incr", "key": "n"}}
        notification = {"jsonrpc": "2.0", "method": "notifications/initialized"}
        batch = json.dumps([message("tools/call", 1, **incr), notification, message("ping", 2)])
        refusal = self.fetch("/mcp", batch, self.initialize())
        self.assertEqual((refusal.status, list(json.loads(refusal.text))),
                         (400, ["jsonrpc", "error"]))
        session = self.initialize(revision="2025-03-26")
        self.assertEqual([one["id"] for one in self.call("/mcp", batch, session)], [1, 2])
        self.assertEqual(self.fetch("/mcp", json.dumps([notification]), session).status, 202)
        self.assertEqual(self.call("/v1/get?key=n")["value"], 1)

    def test_a_group_cannot_hold_administration(self):
        session = self.initialize()
        for field in "action", "op":
            entry = {field: "reclaim", "key": "fuel", "amount": 1, "from": "ada"}
            refusal = self.tool(session, "state_write", action="group", entries=[entry])
            self.assertIn("administration", refusal["text"])

    def test_a_session_reads_any_key_and_waits_for_changes(self):
        self.put("plan", "north")
        session = self.initialize()
        self.assertEqual(self.tool(session, "state_read", action="get", key="plan")["value"],
                         "north")
        absent = self.tool(session, "state_read", action="get", key="none")
        self.assertEqual((absent["ok"], absent["exists"]), (True, False))
        cursor = self.tool(session, "state_read", action="list")["at"]
        self.assertEqual(self.tool(session, "changes", since=cursor, wait="50ms")["changes"], [])
        waiting = self.begin_tool(session, "changes", since=cursor, prefix="plan", wait=20)
        self.tool(session, "state_write", action="patch", key="other", patch={"a": 1})
        self.put("plan", "south")
        [change] = content(waiting.getresponse().read())["changes"]
        self.assertEqual(change["value"], "south")
        self.assertTrue(self.tool(session, "state_write", action="put", key="plan", value="east",
                                  if_unchanged=True)["ok"])

    def test_deleting_a_session_releases_its_claims(self):
        first, second = self.initialize("?id=ada"), self.initialize("?id=ada")
        self.assertEqual(self.tool(second, "swarm", action="agent_list")["you"], "ada~2")
        self.assertTrue(self.tool(first, "claim", action="claim", pattern="k")["ok"])
        self.assertFalse(self.tool(second, "claim", action="claim", pattern="k")["ok"])
        self.assertEqual(self.fetch("/mcp", headers=first, method="DELETE").status, 204)
        self.assertEqual(self.ping_status(first), 404)
        self.assertTrue(self.tool(second, "claim", action="claim", pattern="k", wait=10)["ok"])

    def test_an_idle_session_expires_unless_it_answers_pings(self):
        sessions, streams = {}, {}
        for name in "live", "frozen", "idle":
            sessions[name] = self.initialize(f"?id={name}&ttl=5s")
            self.tool(sessions[name], "claim", action="claim", pattern=name, ttl="1h")
            if name != "idle":
                streams[name] = self.begin("/mcp", headers=sessions[name]).getresponse()
                self.assertEqual(streams[name].headers["Content-Type"], "text/event-stream")
        pings = (json.loads(line[5:]) for line in streams["live"] if line.startswith(b"data:"))

        def holders_after_a_ping():
            answer = {"jsonrpc": "2.0", "id": next(pings)["id"], "result": {}}
            self.assertEqual(self.fetch("/mcp", answer, sessions["live"]).status, 202)
            return self.holders()

        self.until(lambda: holders_after_a_ping() == ["live"], "the end of the silent sessions")
        self.assertEqual([self.ping_status(one) for one in sessions.values()], [200, 404, 404])
        self.assertIn(b'"ping"', streams["frozen"].read())
        streams["live"].close()
        self.until(lambda: self.holders() == [], "the last session's end")

    def test_first_guesses_work_without_a_replica(self):
        ada, bob = self.initialize("?id=ada&root=/repo"), self.initialize("?id=bob")
        self.assertEqual(self.tool(ada, "claim", action="claim", path="/repo/b")["pattern"],
                         "~path/b")
        for session, path in (ada, "/repository/c"), (ada, "/repo/../c"), (bob, "/repo/c"):
            self.assertEqual(self.tool(session, "claim", action="claim", path=path)["code"],
                             "rejected")
        self.assertFalse(self.tool(bob, "claim", action="claim", path=["a", "b"])["ok"])
        self.assertEqual(len(self.tool(bob, "swarm", action="claim_list")["claims"]), 1)
        self.assertIn("by ada", self.tool(bob, "claim", action="claim", pattern="b")["warning"])
        self.tool(ada, "task_write", action="task_add", title="t", needs=["go"])
        self.tool(bob, "message", action="agent_describe", capabilities=["go"])
        self.assertFalse(self.tool(ada, "task_write", action="task_claim")["ok"])
        self.assertTrue(self.tool(bob, "task_write", action="task_claim")["ok"])

    def test_a_cancelled_call_keeps_no_claim(self):
        token = self.out("claim", "take", "k").strip()
        session = self.initialize()
        waiting = self.begin_tool(session, "claim", 7, action="claim", pattern="k", wait=20)
        self.await_metrics({"http_waits": 1})
        cancel = {"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": 7}}
        self.assertEqual(self.fetch("/mcp", cancel, session).status, 202)
        response = waiting.getresponse()
        self.assertEqual((response.status, response.read()), (202, b""))
        self.out("claim", "release", "k", "--token", token)
        self.out("claim", "take", "k", "--wait", "30s")

    def test_only_one_call_of_a_session_gets_a_claim(self) -> None:
        session = self.initialize()
        self.assertEqual([self.tool(session, "claim", action="claim", pattern="k")["ok"]
                          for _ in range(2)], [True, False])

    def test_a_lost_claim_is_noticed(self):
        session = self.initialize()
        token = self.tool(session, "claim", action="claim", pattern="k")["token"]
        self.out("claim", "release", "k", "--token", token)
        self.until(lambda: "claim_lost" in str(self.tool(session, "state_read", action="list")),
                   "the notice")

    def test_stateless_requests_share_one_agent(self):
        def claim(caller):
            arguments = {"action": "claim", "pattern": "k", "caller": caller}
            return self.begin("/mcp", *stateless("tools/call", name="claim", arguments=arguments))

        self.assertEqual(self.fetch("/mcp", *stateless("server/discover")).status, 200)
        responses = [connection.getresponse() for connection in [claim("a"), claim("b")]]
        self.assertNotIn("Mcp-Session-Id", responses[0].headers)
        self.assertCountEqual([content(one.read())["ok"] for one in responses], [True, False])
        self.assertEqual([one["agent"] for one in self.call("/v1/agent_list")["agents"]], ["mcp"])

    def test_bad_requests_get_a_status_and_change_nothing(self):
        session = self.initialize()
        put = {"name": "state_write", "arguments": {"action": "put", "key": "k", "value": 1}}
        body, headers = stateless("tools/call", **put)
        for status, code, *request in [
            (400, -32700, "{", session), (400, -32600, "[]", session),
            (400, -32600, message("tools/call", **put), {}),
            (404, -32600, message("tools/call", **put), {"Mcp-Session-Id": "0"}),
            (400, -32022, message("tools/call", **put), {**session, "MCP-Protocol-Version": "1"}),
            (400, -32022, *stateless("tools/call", "2099-01-01", **put)),
            (400, -32602, message("tools/call", **put), headers),
            (404, -32601, *stateless("initialize")), (405, -32600, None, {}),
            *[(400, -32020, body, {**headers, name: "other"}) for name in headers],
        ]:
            response = self.fetch("/mcp", *request)
            self.assertEqual((response.status, json.loads(response.text)["error"]["code"]),
                             (status, code), request)
        for query in ("?ttl=1", "?ttl=1ms", "?ttl=100d", "?id=~x", "?unknown=1"):
            self.assertEqual(self.fetch("/mcp" + query, message("initialize")).status, 400, query)
        self.assertEqual(self.fetch("/mcp", body, {**headers, "Origin": "http://a.test"}).status,
                         403)
        self.assertEqual(self.fetch("/mcp", "", {"Content-Length": str(5 << 20)}).status, 413)
        self.call("/v1/get?key=k", status=404)
        encoded = {**headers, "Mcp-Name": "=?base64?c3RhdGVfd3JpdGU=?="}
        self.assertTrue(content(self.fetch("/mcp", body, encoded).text)["ok"])


class WithoutSession(McpHttpCase):
    def setUp(self):
        super().setUp()
        self.serve_http("--memory")

    def act(self, tool, action, query="", **arguments):
        given = {"arguments": arguments} if tool == "advanced" else arguments
        request = stateless("tools/call", name=tool, arguments={"action": action, **given})
        return content(self.fetch("/mcp" + query, *request).text)

    def needs_token(self, token, *action, **arguments):
        refusal = self.act(*action, **arguments)
        self.assertFalse(refusal["ok"], action)
        self.assertIn('"token"', refusal["text"], refusal)
        result = self.act(*action, token=token, **arguments)
        self.assertTrue(result["ok"], result)

    def test_a_second_claim_is_refused(self):
        self.act("task_write", "task_add", title="t", task_id="t")
        for *action, arguments in [
            ("claim", "claim", {"path": "src/a.c"}), ("claim", "claim", {"path": ["x", "y"]}),
            ("claim", "claim", {"pattern": "k", "caller": "assistant"}),
            ("task_write", "task_claim", {"task_id": "t"}),
            ("advanced", "presence_claim", {"space": "s", "box": [0, 0, 1, 1]}),
        ]:
            self.assertEqual([self.act(*action, **arguments)["ok"] for _ in range(2)],
                             [True, False], arguments)
        for overlapping in {"path": "src"}, {"path": "src/a.c/"}, {"pattern": "k*"}:
            self.assertEqual(self.act("claim", "claim", **overlapping)["code"], "conflict")
        self.assertFalse(self.act("task_write", "task_claim")["ok"])

    def test_lists_in_any_order_take_turns(self):
        def work(paths):
            for _ in range(5):
                token = self.act("claim", "claim", path=paths, wait=20)["token"]
                count = self.act("state_read", "get", key="n").get("value", 0)
                self.act("state_write", "put", key="n", value=count + 1)
                self.assertTrue(self.act("claim", "claim_release", path=paths, token=token)["ok"])

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(work, [["a", "b"], ["b", "c"], ["c", "a"], ["c", "b", "a"]]))
        self.assertEqual((self.call("/v1/get?key=n")["value"], self.holders()), (20, []))

    def test_only_the_token_writes_under_a_claim(self):
        token = self.act("claim", "claim", pattern="k/*")["token"]
        self.needs_token(token, "state_write", "put", key="k/a", value={})
        self.needs_token(token, "state_write", "patch", key="k/a", patch={"a": 1})
        self.needs_token(token, "state_write", "incr", key="k/n")
        self.needs_token(token, "state_write", "append", key="k/t", text="x")
        self.needs_token(token, "state_write", "group", entries=[{"op": "incr", "key": "k/n"}])
        self.needs_token(token, "advanced", "delete_prefix", prefix="k/")
        self.assertTrue(self.act("state_write", "incr", key="free")["ok"])

    def test_only_the_token_acts_as_the_holder(self):
        self.initialize("?id=bob")
        tokens = [self.act("claim", "claim", path=path)["token"] for path in ("a", "b", ["c", "d"])]
        self.needs_token(tokens[0], "advanced", "guard_check", paths=["a"])
        checked = self.act("advanced", "guard_check", paths=["a", "b", "c"], tokens=tokens[:2])
        self.assertEqual([one["path"] for one in checked["blocked"]], ["c"])
        self.needs_token(tokens[0], "claim", "claim_renew", path="a")
        self.needs_token(tokens[0], "claim", "claim_release", path="a")
        self.needs_token(tokens[1], "claim", "claim_handover", path="b", to="bob")
        self.assertTrue(self.act("advanced", "guard_check", paths=["b"], agent="bob")["ok"])
        self.assertFalse(self.act("advanced", "guard_check", paths=["c"], agent="mcp")["ok"])
        self.needs_token(tokens[2], "claim", "claim_release", path=["c", "d"])
        for report in "task_done", "task_fail":
            self.act("task_write", "task_add", title="t", task_id=report)
            token = self.act("task_write", "task_claim")["token"]
            self.needs_token(token, "task_write", report, task_id=report)
        self.assertEqual(self.holders(), ["bob"])

    def test_the_claim_of_a_window_that_has_gone_expires(self) -> None:
        def act(*action: str, **arguments: object) -> dict:
            return self.act(*action, query="?id=ada&ttl=5s", **arguments)

        def held() -> list[str]:
            self.assertTrue(act("claim", "claim_renew", pattern="kept", token=token)["ok"])
            return [one["pattern"] for one in act("swarm", "claim_list")["claims"]]

        token = act("claim", "claim", pattern="kept")["token"]
        self.assertIn("in 5 s", act("claim", "claim", pattern="a", ttl="1s")["text"])
        self.assertIn("in 5 s", act("claim", "claim", pattern="b", caller="b")["text"])
        refusal = act("claim", "claim", pattern="c", renew="true")
        self.assertEqual((refusal["code"], "claim_renew" in refusal["text"]), ("rejected", True))
        self.until(lambda: held() == ["kept"], "the end of the claims that nobody renews")

    def test_other_clients_neither_renew_a_claim_nor_take_the_notice_of_its_end(self):
        def is_noticed():
            return "claim_lost" in str(self.act("state_read", "list"))

        self.assertEqual(self.act("claim", "claim", pattern="j", ttl="1s")["ttl_ms"], 600_000)
        token = self.act("claim", "claim", pattern="k", ttl="1s", renew=False)["token"]
        self.until(lambda: is_noticed() and len(self.holders()) == 1, "the claim's end")
        self.assertTrue(self.act("state_write", "put", key="k", value=1)["ok"])
        late = self.act("state_write", "put", key="k", value=2, token=token)
        self.assertEqual((late["reason"], late["notices"][0]["token"]), ("stale_token", token))
        self.assertFalse(is_noticed())


class Tokens(McpHttpCase):
    def test_a_session_has_the_name_and_rights_of_its_token(self):
        ada, guest = (self.out("token", "new", name, "--tokens", "tokens").strip()
                      for name in ("ada", "guest"))
        (self.directory / "rules.toml").write_text(RULES)
        (self.directory / "rules.toml").chmod(0o600)
        self.serve_http("--memory", "--http-tokens", "tokens", "--access-rules", "rules.toml")
        self.assertEqual(self.fetch("/mcp", message("initialize")).status, 401)
        self.token = ada
        own = self.initialize()
        self.tool(own, "state_write", action="put", key="secret", value="x" * 60_000)
        long = self.tool(own, "state_read", action="get", key="secret")
        self.assertEqual(long["writer"], "ada")

        self.token = guest
        self.assertEqual(self.ping_status(own), 404)
        self.assertNotEqual(self.fetch("/mcp?id=ada", message("initialize")).status, 200)
        other = self.initialize()
        self.assertEqual(self.tool(other, "state_read", action="get", key="secret")["code"],
                         "denied")
        self.assertEqual(self.tool(other, "changes")["changes"], [])
        self.assertFalse(self.tool(other, "result_read",
                                   result_id=long["shortened"]["result_id"])["ok"])
        self.assertTrue(self.tool(other, "state_write", action="incr", key="open/n")["ok"])
        self.out("token", "revoke", "guest", "--tokens", "tokens")
        self.reload()
        self.assertEqual(self.ping_status(other), 401)


if __name__ == "__main__":
    program.main()
