"""Messages and profiles, with real processes."""

import collections
import itertools
import json
import signal
import time
from typing import Any

import program
from reply_case import ReplyCase

META = {"io.modelcontextprotocol/protocolVersion": "2026-07-28",
        "io.modelcontextprotocol/clientCapabilities": {}}
IDS = itertools.count()


def call(agent: program.Process, op: str, **arguments: Any) -> dict[str, Any]:
    return dict(agent.ask(id=f"call{next(IDS)}", op=op, **arguments))


def bodies(reply: dict[str, Any]) -> list[Any]:
    return [message["body"] for message in reply["messages"]]


class Messages(ReplyCase):
    def test_a_message_is_redelivered_until_it_is_acknowledged(self) -> None:
        self.serve("--memory")
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        bob.send({"op": "message_receive", "wait": "30s", "id": "waiting"})
        sent = call(ada, "message_send", to="bob", body={"n": 1})
        [message] = bob.wait_for("messages", id="waiting")["messages"]
        self.assertEqual((message["message_id"], message["from"]), (sent["message_id"], "ada"))
        self.assertEqual(call(bob, "message_receive")["messages"], [{**message, "deliveries": 2}])
        self.assertEqual(message["deliveries"], 1)
        call(bob, "message_ack", message_id=message["message_id"])
        self.assertEqual(bodies(call(bob, "message_receive")), [])
        call(ada, "message_send", to="bob", body={"n": 1}, message_id=sent["message_id"])
        self.assertEqual(bodies(call(bob, "message_receive")), [])

        call(bob, "message_send", to="ada", body="unrelated")
        call(bob, "message_send", reply_to=sent["message_id"], body="answer")
        self.assertEqual(bodies(call(ada, "message_receive", reply_to=sent["message_id"])),
                         ["answer"])
        self.assertEqual(self.out("state", "ls", "~mailbox/*"), "")

    def test_commands_send_to_one_to_all_and_by_capability(self) -> None:
        self.serve("--memory")
        self.out("agent", "describe", "--as", "bob", "--role", "tester", "--capabilities", "c,go")
        self.out("agent", "describe", "--as", "bob", "--status", "idle\x1b[2J")
        self.out("agent", "describe", "--as", "eve", "--role", "critic")
        self.assertRegex(self.out("agent", "ls"), r"bob .*tester +c,go +idle[^\x1b]")
        self.out("message", "send", "bob", "one", "--as", "ada")
        self.out("message", "send", "--to", "bob", '{"n":2}', "--as", "ada")
        self.out("message", "send", "bob", "--as", "ada", input="three\nlines")
        self.assertEqual(self.json("message", "send", "--all", "4", "--as", "eve")["recipients"], 1)
        self.assertEqual(self.json("message", "send", "--capability", "go", "5")["recipients"], 1)
        self.assertEqual(bodies(self.json("message", "receive", "--as", "bob")),
                         ["one", {"n": 2}, "three\nlines", 4, 5])
        printed = self.out("message", "receive", "--as", "bob")
        lines = [line.split("\t") for line in printed.splitlines()]
        self.assertEqual(lines[0][1:], ["ada", "one"])
        self.out("message", "ack", *(line[0] for line in lines[:4]), "--as", "bob")
        self.assertEqual(self.json("message", "inbox", "--as", "bob")["unread"], 1)
        self.out("agent", "rm", "bob")
        self.assertIn("no agent 'bob'", self.expect(1, "message", "send", "bob", "x").stderr)

    def test_a_message_id_that_names_an_agent_causes_a_warning(self) -> None:
        self.serve("--memory")
        self.attached_agent("ada")
        for name in ("bob", "eve"):
            self.out("agent", "describe", "--as", name, "--role", "tester")
        for name in ("ada", "eve"):
            sent = self.expect(0, "message", "send", "bob", "hi", "--id", name)
            self.assertEqual(sent.stdout, f"{name}\n")
            self.assertIn(f"use --as {name}", sent.stderr)
        for options in (["--id", "m1"], ["--id", "bob", "--as", "eve"]):
            sent = self.expect(0, "message", "send", "bob", "hi", *options)
            self.assertNotIn("--as", sent.stderr)
        self.assertEqual(bodies(self.json("message", "receive", "--as", "bob")), ["hi"] * 4)
        named = program.environment(WAGGLE_AGENT="ada", WAGGLE_COORDINATOR=self.endpoint,
                                    WAGGLE_TIMEOUT=program.REQUEST_TIMEOUT)
        sent = self.expect(0, "message", "send", "eve", "hi", "--id", "bob", env=named)
        self.assertNotIn("--as", sent.stderr)
        self.assertIn("use --as", self.expect(2, "message", "receive", "--id", "bob").stderr)

    def test_the_sender_learns_why_a_message_was_refused(self) -> None:
        self.serve("--memory")
        ada = self.attached_agent("ada")
        self.assertEqual(call(ada, "message_send", to="bob", body=1)["reason"], "unknown_recipient")
        self.assertEqual(call(ada, "message_send", capability="c", body=1)["reason"],
                         "unknown_recipient")
        self.assertIn("at most", call(ada, "message_send", to="ada", body="x" * 300_000)["text"])
        self.assertIn("recipient", call(ada, "message_send", body=1)["text"])
        self.assertFalse(call(ada, "put", key="~mailbox/ada/forged", value="x")["ok"])
        large = {"op": "message_send", "to": "ada", "body": "x" * 260_000}
        ada.send(*[large] * 258)
        self.assertEqual(call(ada, **large)["reason"], "mailbox_full")
        [first] = call(ada, "message_receive", limit=1)["messages"]
        call(ada, "message_ack", message_id=first["message_id"])
        self.assertTrue(call(ada, **large)["ok"])

        second = self.attached_agent("ada~2")
        self.assertTrue(call(ada, **{**large, "to": "ada~2"})["ok"])
        self.leave(second)
        self.until(lambda: not call(ada, "message_send", all=True, body=1)["recipients"], "it left")
        self.assertEqual(call(ada, "inbox")["unread"], 258)
        [first] = call(ada, "message_receive", limit=1)["messages"]
        call(ada, "message_ack", message_id=first["message_id"])
        self.until(lambda: call(ada, "inbox")["unread"] == 258, "it is forwarded")

    def test_a_message_expires(self) -> None:
        self.serve("--memory")
        ada = self.attached_agent("ada")
        call(ada, "message_send", to="ada", body="brief", ttl="50ms")
        call(ada, "message_send", to="ada", body="lasting", ttl="1h")
        self.until(lambda: bodies(call(ada, "message_receive")) == ["lasting"], "it expires")

    def test_with_keys_only_the_recipient_reads(self) -> None:
        def key(name: str) -> list[str]:
            return ["--key", f"{name}.key", "--coordinator-key", "hive.key.pub"]

        self.issue_keys("ada", "bob", "eve")
        self.serve("--key", "hive.key")
        self.out("message", "receive", *key("bob"))
        self.out("message", "send", "bob", "secret", "--id", "m", *key("ada"))
        self.expect(7, "message", "receive", "--as", "bob", *key("eve"))
        self.expect(7, "message", "ack", "m", "--as", "bob", *key("eve"))
        self.expect(7, "message", "send", "bob", "forged", "--as", "ada", *key("eve"))
        for command in (["state", "ls"], ["state", "get", "~mailbox/bob/m"], ["delta"], ["log"],
                        ["log", "~mailbox/bob/m"], ["state", "export"], ["diff", "0"],
                        ["state", "get", "~mailbox/bob/m", "--at", "3"]):
            self.assertNotIn("secret", self.waggle(*command, "--json", *key("eve")).stdout)
        self.assertRegex(self.out("message", "receive", *key("bob")), "^m\tada\tsecret\n$")

    @program.long_tier
    def test_ten_thousand_messages_survive_kills(self) -> None:
        def sender() -> program.Process:
            return self.agent("ada", "--data", self.directory / "ada")

        def queue(first: int) -> None:
            ada.send(*({"op": "message_send", "to": "bob", "body": n, "id": n}
                       for n in range(first, first + 2_500)))
            ada.wait_for("queued", id=first + 2_499)

        coordinator = self.serve()
        bob = self.attached_agent("bob")
        call(bob, "message_receive")
        ada = sender()
        acknowledged: list[int] = []
        victims = collections.deque(["ada", "coordinator", "bob"])
        deadline = time.monotonic() + 3 * program.PATIENCE
        for first in range(0, 10_000, 2_500):
            queue(first)
            victims.rotate()
            for victim in list(victims)[:2]:
                if victim == "coordinator":
                    coordinator.signal(signal.SIGKILL)
                    coordinator.wait()
                    coordinator = self.serve(listen=self.endpoint)
                elif victim == "ada":
                    ada.end()
                    ada = sender()
                else:
                    call(bob, "message_receive", wait="100ms")  # received, never acknowledged
                    bob.end()
                    bob = self.agent("bob")
            while len(acknowledged) < (10_000 if first == 7_500 else first + 1_500):
                self.assertLess(time.monotonic(), deadline)
                if messages := call(bob, "message_receive", wait="1s", limit=500).get("messages"):
                    ids = [message["message_id"] for message in messages]
                    self.assertTrue(call(bob, "message_ack", message_id=ids)["ok"])
                    acknowledged += [message["body"] for message in messages]
        self.assertEqual(acknowledged, list(range(10_000)))
        self.assertEqual(call(bob, "inbox")["unread"], 0)

    def test_partial_replicas_interval_mode_and_http_exchange_messages(self) -> None:
        self.serve_http("--memory")
        partial = self.lines_agent("part", "s", "--subscribe", "plan/*")
        slow = self.lines_agent("slow", "s", "--interval", "--sync-every", "100ms")
        member, client = self.member("web", "s"), self.client("s")
        for caller in (partial, slow, member, client):
            caller.ask({"op": "message_send", "all": True, "body": "hi"})
        for caller in (partial, slow, member):
            messages = caller.ask({"op": "message_receive"})["messages"]
            self.assertEqual(len(messages), 3)
            caller.ask({"op": "message_ack", "message_id": [one["message_id"] for one in messages]})
            self.assertEqual(caller.ask({"op": "inbox"})["unread"], 0)

    def test_mcp_results_mention_unread_messages_and_awaited_votes(self) -> None:
        def notices() -> dict[str, Any]:
            params = {"name": "state_read", "arguments": {"action": "list"}, "_meta": META}
            model.send({"jsonrpc": "2.0", "id": next(IDS), "method": "tools/call",
                        "params": params})
            reply = json.loads(model.out.next(time.monotonic() + program.PATIENCE))
            return {one["event"]: one
                    for one in reply["result"]["structuredContent"].get("notices", [])}

        self.serve("--memory")
        model = self.start("mcp", "--id", "model", "--coordinator", self.endpoint)
        self.assertLessEqual(set(notices()), {"joined"})
        self.out("message", "send", "model", "hello")
        self.out("propose", "move", "--id", "move", "--for", "1h")
        self.until(lambda: len(notices()) == 2, "both notices")
        self.until(lambda: notices().get("awaited_votes", {}).get("proposal_ids") == ["move"],
                   "the proposal is named")

    def test_an_id_is_not_reused_for_another_message(self) -> None:
        self.serve("--memory")
        ada, bob, eve = map(self.attached_agent, ("ada", "bob", "eve"))
        call(ada, "message_send", to="bob", body=1, message_id="m")
        call(bob, "message_ack", message_id="m")
        call(ada, "message_send", to="bob", body=2, message_id="brief", ttl="2s")
        self.until(lambda: bodies(call(bob, "message_receive")) == [], "it expires")
        for sender, used in ((eve, "m"), (ada, "m"), (eve, "brief")):
            refused = call(sender, "message_send", to="bob", body=3, message_id=used)
            self.assertEqual(refused["code"], "conflict")
        call(ada, "message_send", to="bob", body=1, message_id="m")
        call(ada, "message_send", to="bob", body=2, message_id="brief")
        self.assertEqual(bodies(call(bob, "message_receive")), [2])
        call(bob, "message_send", reply_to="m", body="answer")
        self.assertEqual(bodies(call(ada, "message_receive")), ["answer"])

    def test_mail_has_a_quota_and_a_full_state_does_not_block_acknowledgements(self) -> None:
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        ada = self.attached_agent("ada")
        self.out("message", "receive", "--as", "ada~2")
        large = "x" * 10_000
        self.assertTrue(call(ada, "message_send", to="ada", body=large, message_id="m")["ok"])
        for recipients in ({"to": "ada~2"}, {"all": True}):
            refused = call(ada, "message_send", body=large, **recipients)
            self.assertEqual(refused["reason"], "mailbox_full")
        self.out("state", "put", "k", "x" * (80 << 10))
        self.assertEqual(call(ada, "message_send", to="ada", body=1)["reason"], "mailbox_full")
        self.assertTrue(call(ada, "message_ack", message_id="m")["ok"])
        self.out("state", "rm", "k")
        self.assertTrue(call(ada, "message_send", to="ada~2", body=large)["ok"])

    def test_a_removed_agent_that_crashed_gets_no_new_mailbox(self) -> None:
        self.heartbeat = program.SHORT_HEARTBEAT
        self.serve("--memory")
        bob = self.attached_agent("bob")
        call(bob, "put", key="k", value="v")
        bob.end()
        self.until(lambda: "bob" not in self.out("agent", "ls"), "bob is gone")
        self.out("agent", "rm", "bob")
        self.assertIn("no agent 'bob'", self.expect(1, "message", "send", "bob", "x").stderr)

    def test_the_history_of_an_own_mailbox_needs_no_rule(self) -> None:
        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nkeys = ["plan/*"]\nallow = ["read", "write"]\n'
                         '[[rule]]\nagents = ["*"]\nkeys = ["~mailbox/*"]\nallow = ["write"]\n')
        self.serve("--access-rules", rules)
        self.attached_agent("bob")
        for name in ("~client", "bob"):
            self.out("message", "send", name, "hello", "--id", "m")
        self.assertIn("~mailbox/~client/m", self.out("log", "--prefix", "~mailbox/~client/"))
        self.assertIn("~mailbox/~client/m", self.out("log", "~mailbox/~client/m"))
        self.assertNotIn("bob/m", self.out("log", "--prefix", "~mailbox/"))

    def leave(self, agent: program.Process) -> None:
        agent.send({"op": "leave"})
        agent.wait()

    def test_mail_for_an_instance_that_has_left_goes_to_its_agent(self) -> None:
        coordinator = self.serve()
        coder, second = self.attached_agent("coder"), self.attached_agent("coder~2")
        call(second, "agent_describe", capabilities=["go"])
        self.out("message", "send", "coder", "own", "--id", "taken")
        for body, message_id in ("unread", "m1"), ("other", "taken"):
            self.out("message", "send", "coder~2", body, "--id", message_id, "--as", "lead")
        self.out("message", "send", "--all", "everyone")
        self.leave(second)
        self.until(lambda: call(coder, "inbox")["unread"] == 4, "the messages have moved")
        sent = self.json("message", "send", "coder~2", "late", "--id", "m2")
        self.assertIn("goes to 'coder'", sent["text"])
        self.out("message", "send", "coder~2", "late", "--id", "m2")
        self.assertEqual(self.json("message", "send", "--all", "last")["recipients"], 1)
        self.expect(1, "message", "send", "--capability", "go", "nobody")

        coordinator.signal(signal.SIGKILL)
        coordinator.wait()
        self.serve(listen=self.endpoint)
        messages = self.json("message", "receive", "--as", "coder")["messages"]
        self.assertEqual([(one["body"], one.get("sent_to")) for one in messages],
                         [("own", None), ("everyone", None), ("unread", "coder~2"),
                          ("other", "coder~2"), ("late", "coder~2"), ("last", None)])
        self.out("message", "send", "--reply-to", "m1", "done", "--as", "coder")
        self.assertEqual(bodies(self.json("message", "receive", "--as", "lead")), ["done"])
        self.out("message", "ack", "m1", "taken", "--as", "coder~2")
        self.assertEqual(bodies(self.json("message", "receive", "--as", "coder")),
                         ["own", "everyone", "late", "last"])

    def test_mail_for_a_departed_instance_without_an_agent_is_refused(self) -> None:
        self.serve("--memory")
        self.leave(self.attached_agent("worker~1"))
        self.until(lambda: "worker" not in self.out("agent", "ls"), "it has left")
        self.assertIn("has left", self.expect(1, "message", "send", "worker~1", "x").stderr)

    def test_removing_an_agent_removes_its_instances(self) -> None:
        self.serve("--memory")
        for name in ("coder", "coder~2", "coder2"):
            self.out("agent", "describe", "--as", name, "--role", "tester")
            self.out("message", "send", name, "hello")
        self.assertIn("deleted: 2", self.expect(0, "agent", "rm", "coder").stderr)
        self.assertNotIn("coder~2", self.out("agent", "ls"))
        self.expect(1, "message", "send", "coder~2", "x")
        for name, unread in ("coder~2", 0), ("coder2", 1):
            self.assertEqual(self.json("message", "inbox", "--as", name)["unread"], unread)

    def test_departed_agents_cannot_block_mail_and_health_warns(self) -> None:
        def health() -> str:
            return str({one["name"]: one["status"]
                        for one in self.json("health")["checks"]}.get("mail"))

        self.serve("--memory", config='[limits]\nstate_bytes_max = "400KiB"\n')
        ada, gone = self.attached_agent("ada"), ["a", "b", "c", "d"]
        self.until(lambda: health() == "ok", "the first sample")
        for name in gone:
            self.out("agent", "describe", "--as", name, "--role", "tester")
        sent = [call(ada, "message_send", to=name, body="x" * 5_000) for name in gone * 6]
        self.assertIn("'d' is absent", sent[-1]["text"])
        self.attached_agent("bob")
        self.assertEqual(call(ada, "message_send", all=True, body="x" * 5_000)["recipients"], 1)
        self.until(lambda: health() == "warning", "the warning")
        for name in gone:
            self.out("agent", "rm", name)
        self.until(lambda: health() == "ok", "the warning ends")

    def test_only_a_known_id_can_be_acknowledged(self) -> None:
        self.serve_http("--memory")
        bob, web = self.lines_agent("bob", "default"), self.member("web", "default")
        self.out("message", "send", "--all", "hello", "--id", "m")
        self.assertIn("'eve' has no message m",
                      self.expect(1, "message", "ack", "m", "--as", "eve").stderr)
        for caller in (bob, web):
            self.assertTrue(caller.ask({"op": "message_ack", "message_id": []})["ok"])
            _, mistyped = caller.run({"op": "message_ack", "message_id": ["m", "typo"]})
            self.assertEqual((mistyped["code"], mistyped["changed"]), ("rejected", True))
            _, repeated = caller.run({"op": "message_ack", "message_id": ["m", "typo"]})
            self.assertEqual((repeated["code"], repeated["changed"]), ("rejected", False))
            self.assertEqual(caller.ask({"op": "inbox"})["unread"], 0)
            self.assertTrue(caller.ask({"op": "message_ack", "message_id": "m"})["ok"])

    def test_a_printed_body_is_read_back_as_the_same_body(self) -> None:
        self.serve("--memory")
        ada = self.attached_agent("ada")
        sent = ["a b", "1.10", 4, "4", "", None, "null", "a\tb\n", "a\\tb\\n", " a", '"a"',
                "[]", [], {"k": "\u202e\x9b"}]
        for body in sent:
            call(ada, "message_send", to="ada", body=body)
        lines = self.out("message", "receive", "--as", "ada").splitlines()
        printed = [line.split("\t")[2] for line in lines]
        self.assertEqual(printed[:4], ["a b", "1.10", "4", '"4"'])
        self.assertEqual(printed[-1], r'{"k":"\u202e\u009b"}')
        for body in printed:
            self.out("message", "send", "ada", body)
        self.assertEqual(bodies(call(ada, "message_receive")), sent * 2)

    def test_a_message_cannot_be_purged(self) -> None:
        self.serve("--memory")
        self.attached_agent("bob")
        self.out("message", "send", "bob", "hello", "--id", "m")
        self.assertIn("messages and profiles cannot be purged",
                      self.expect(1, "state", "rm", "--purge", "~mailbox/bob/m").stderr)

    def test_spaces_around_capabilities_are_ignored(self) -> None:
        self.serve("--memory")
        self.out("agent", "describe", "--as", "bob", "--capabilities", "python , go, ")
        for capability in ("python", "go"):
            sent = self.json("message", "send", "--capability", capability, "hi", "--as", "ada")
            self.assertEqual(sent["recipients"], 1)
        several = self.expect(2, "message", "send", "--capabilities", "python,go", "hi")
        self.assertIn("takes one name", several.stderr)
        self.out("task", "add", "port", "--needs", "python, go")
        self.out("task", "claim", "--can", "go, python")


if __name__ == "__main__":
    program.main()
