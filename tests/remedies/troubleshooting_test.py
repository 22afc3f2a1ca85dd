"""The rows of docs/operate/troubleshooting.md that concern a single coordinator."""

import json
import select
import signal
import socket

import program
from remedy_case import RemedyCase


def relay_until(text, listener, port):
    """Forwards one connection until the client has sent the text, and tells whether it did."""
    listener.settimeout(program.PATIENCE)
    sent = b""
    with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as server:
        while text not in sent:
            source = select.select([client, server], [], [], program.PATIENCE)[0][0]
            if not (data := source.recv(65536)):
                return False
            (server if source is client else client).sendall(data)
            sent += data if source is client else b""
        select.select([server], [], [], program.PATIENCE)  # the answer, which is dropped
    return True


class StartingAndConnecting(RemedyCase):
    def test_the_address_of_the_ready_line_answers(self):
        address = self.serve("--memory").ready["endpoint"]
        wrong = program.environment(WAGGLE_COORDINATOR=f"127.0.0.1:{self.reserve_ports(1)}")
        self.assertIn("no coordinator answers",
                      self.expect(5, "status", "--timeout", "100ms", env=wrong).stderr)
        self.assertIn(address, self.out("status", "--coordinator", address, "--timeout", "35s",
                                        env=wrong))

    def test_a_client_is_admitted_once_its_key_is_authorized(self):
        file = ("--authorized-keys", "authorized_keys")
        for name in ("hive", "ada", "bob"):
            self.out("keys", "new", f"{name}.key")
        self.out("keys", "authorize", "bob.key.pub", "--id", "bob", *file)
        server = self.serve("--memory", "--key", "hive.key")
        keys = ("--key", "ada.key", "--coordinator-key", "hive.key.pub")
        self.assertIn("waggle keys new", self.expect(7, "status").stderr)
        self.assertIn("not authorized", self.expect(7, "status", *keys).stderr)
        self.assertEqual(self.json("keys", "ls", *file)["agent"], "bob")
        self.out("keys", "authorize", "ada.key.pub", "--id", "ada", *file)
        server.wait_for_message("2 keys authorized")
        self.put("plan", "north", *keys)

    def test_a_data_directory_in_use_is_avoided_or_freed(self):
        holder = self.serve("--data", "store")
        self.put("plan", "north")
        refused = self.expect(5, "serve", "--listen", "tcp://127.0.0.1:0", "--data", "store")
        self.assertRegex(refused.stderr,
                         f"cannot start: .* is in use by the process with pid {holder.process.pid}")
        self.serve("--data", "other")
        self.stop(holder)
        self.serve("--data", "store")
        self.assertEqual(self.get("plan"), "north")

    def test_an_address_in_use_is_avoided_or_freed(self):
        holder = self.serve("--memory")
        address = self.endpoint
        self.assertIn("cannot listen on",
                      self.expect(5, "serve", "--memory", "--listen", address).stderr)
        self.assertNotEqual(self.serve("--memory").ready["endpoint"], address)
        self.assertEqual(self.restart(holder, "--memory").ready["endpoint"], address)

    def test_a_setting_takes_effect_after_a_restart_without_its_override(self):
        config = '[limits]\nvalue_bytes = "100"\n'
        server = self.serve("--memory", config=config,
                            env=program.environment(WAGGLE_VALUE_BYTES=10))
        write = ("state", "put", "key", "x" * 50)
        self.assertIn("limits.value_bytes", self.expect(1, *write).stderr)
        self.out("config", "check", "serve.toml")
        self.restart(server, "--memory", config=config)
        self.out(*write)


class ReadsAndWrites(RemedyCase):
    def test_the_status_lists_the_swarm_that_has_the_keys(self):
        self.serve("--memory")
        self.put("plan", "north", "--swarm", "bees")
        self.assertIn("there is no swarm", self.expect(3, "state", "get", "plan").stderr)
        [swarm] = self.json("status")["swarms"]
        self.assertEqual(self.get("plan", "--swarm", swarm["swarm"]), "north")

    def test_at_least_makes_a_disconnected_agent_wait_for_the_new_value(self):
        server = self.serve()
        address = self.endpoint
        agent = self.attached_agent("ada")
        agent.ask(op="get", key="plan", at_least=self.put("plan", "north"))
        self.stop(server)
        server = self.serve()  # on another port, which the agent does not know
        revision = self.put("plan", "south")
        self.assertEqual(agent.ask(op="get", key="plan")["value"], "north")
        agent.send({"op": "get", "key": "plan", "at_least": revision, "timeout": "35s", "id": 1})
        self.stop(server)
        self.serve(listen=address)
        self.assertEqual(agent.wait_for("value", id=1)["value"], "south")

    def test_an_unexpected_value_is_explained_and_the_earlier_one_restored(self):
        self.serve()
        self.put("plan", "north")
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        ada.ask(op="offer", key="plan", value="south")
        self.out("sync", "plan")
        self.assertIn("lww", self.out("receipt", "show", "plan"))
        bob.ask(op="get", key="plan", at_least=2)
        bob.ask(op="put", key="plan", value="west")
        log = [json.loads(line) for line in self.out("log", "plan", "--json").splitlines()]
        self.assertEqual([entry["writer"] for entry in log], ["~client", "~coordinator", "bob"])
        self.out("state", "restore", "plan", "--at", log[0]["revision"])
        self.assertEqual(self.get("plan"), "north")

    def test_a_type_mismatch_ends_with_the_listed_type_or_a_deletion(self):
        self.serve("--memory")
        self.out("state", "incr", "visits")
        self.assertEqual(self.json("state", "put", "visits", "many", code=1)["reason"],
                         "type_mismatch")
        self.assertRegex(self.out("state", "ls", "--long"), r"visits +\d+ +counter")
        self.out("state", "incr", "visits")
        self.assertEqual(self.get("visits"), "2")
        self.out("state", "rm", "visits")
        self.put("visits", "many")
        self.assertEqual(self.get("visits"), "many")

    def test_a_denied_write_succeeds_with_the_token_of_a_new_claim(self):
        self.serve("--memory")

        def take(holder):
            return self.out("claim", "take", "plan", "--as", holder, "--ttl", "1h").strip()

        def refusal(*arguments):
            reply = self.json("state", "put", "plan", "north", *arguments, code=7)
            return reply["code"], reply["reason"]

        old = take("ada")
        self.out("claim", "release", "plan", "--token", old)
        other = take("bob")
        self.assertEqual(refusal(), ("denied", "claimed"))
        self.assertEqual(refusal("--token", old), ("denied", "stale_token"))
        self.assertIn("bob", self.out("claim", "ls"))
        self.out("claim", "release", "plan", "--token", other)
        self.put("plan", "north", "--token", take("ada"))
        self.assertEqual(self.get("plan"), "north")

    def test_a_rule_allows_what_the_access_log_shows_as_denied(self):
        rules, log = self.directory / "rules.toml", self.directory / "access.log"
        rule = '[[rule]]\nagents = ["{}"]\nkeys = ["{}"]\nallow = ["read", "write"]\n'
        rules.write_text(rule.format("*", "open/*"))
        server = self.serve("--memory", "--access-rules", rules, "--access-log", log)
        agent = self.attached_agent("ada")
        refused = agent.ask(op="put", key="plan", value="north")
        self.assertEqual((refused["code"], refused["reason"]), ("denied", "not_allowed"))
        self.until(lambda: any("ada" in line and "may not write 'plan'" in line
                               for line in log.read_text().splitlines()), "the access log")
        rules.write_text(rules.read_text() + rule.format("ada", "plan"))
        server.signal(signal.SIGHUP)
        agent.wait_for("link", state="attached")
        self.assertEqual(agent.ask(op="put", key="plan", value="north")["code"], "committed")

    def test_raising_a_rate_limit_lets_queued_writes_through(self):
        server = self.serve(config='[limits]\nwrites_per_second = 1\nburst = "1s"\n')
        agent = self.attached_agent("ada")
        agent.send(*({"op": "incr", "key": "count", "id": number} for number in range(200)))
        agent.wait_for("link", code="overloaded")
        self.assertGreater(self.json("agent", "ls")["agents"][0]["over_limit"], 0)
        self.restart(server, config="[limits]\nwrites_per_second = 10000\n")
        agent.wait_for("settled", id=199, code="committed")
        self.assertEqual(self.get("count"), "200")

    def test_the_log_shows_that_a_write_without_an_answer_was_applied(self):
        port = int(self.serve().ready["endpoint"].rpartition(":")[2])
        self.put("other", "value")
        for timeout in ("1s", "4s", "16s"):  # a busy machine may not send the write in time
            listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
            write = self.start("state", "put", "plan", "the-value", "--json", "--timeout", timeout,
                               "--coordinator", f"127.0.0.1:{listener.getsockname()[1]}")
            if relay_until(b"the-value", listener, port):
                break
        self.assertEqual(write.wait(), 6, write.messages)
        self.assertRegex(write.messages + "".join(write.out.lines), '"code":"(timeout|unknown)"')
        self.until(lambda: self.out("log", "plan", "--json"), "the write is in the log")
        self.assertEqual(self.json("log", "plan")["op"], "put")
        self.assertEqual(self.get("plan"), "the-value")


class Waits(RemedyCase):
    def test_ordinary_waits_end_with_the_claim_and_the_dependency(self):
        self.serve("--memory", heartbeat=program.LONG_HEARTBEAT)
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")

        def causes(subject):
            return [finding["cause"] for finding in self.json("why", subject)["findings"]]

        ada.ask(op="claim", pattern="door", ttl="1h")
        bob.send({"op": "claim", "pattern": "door", "ttl": "1h", "wait": "1h", "id": 1})
        bob.wait_for("claim_waits")
        self.assertEqual(causes("bob"), ["claim_wait"])
        ada.ask(op="claim_release", pattern="door")
        self.until(lambda: not causes("bob"), "the wait for the claim ends")

        ada.ask(op="task_add", task_id="first", title="fetch")
        ada.ask(op="task_add", task_id="second", title="count", after=["first"])
        ada.ask(op="task_claim", ttl="1h")
        self.assertEqual(causes("second"), ["task_wait"])
        ada.ask(op="task_done", task_id="first")
        self.out("task", "run", "--count", 1, "--", "true")
        self.assertEqual(causes("second"), [])


class RoundsAndProposals(RemedyCase):
    heartbeat = program.LONG_HEARTBEAT

    def sync(self, *arguments, code=0, timeout="30s"):
        return self.json("sync", "plan", "--timeout", timeout, *arguments, code=code)

    def test_a_round_needs_a_member_and_not_an_observer(self):
        self.serve("--memory")
        self.put("plan", "north")
        self.attached_agent("watcher", "--role", "observer")
        self.assertEqual(self.sync(code=5)["outcome"], "no_agents")
        self.assertEqual([one["role"] for one in self.json("agent", "ls")["agents"]], ["observer"])
        self.attached_agent("ada")
        self.assertEqual(self.sync()["outcome"], "unchanged")

    def test_a_slow_handler_needs_more_time_and_a_broken_one_a_repair(self):
        self.serve("--memory")
        slow = self.attached_agent("slow", "--on-state-request", "sleep 1")
        report = self.sync("--dry-run", timeout="100ms", code=6)
        self.assertEqual((report["outcome"], report["missing"]), ("timeout", ["slow"]))
        self.assertEqual(self.sync()["missing"], [])
        self.leave(slow)

        self.attached_agent("broken", "--on-state-request", "cat offer.json")
        self.attached_agent("ada").ask(op="offer", key="plan", value="north")
        report = self.sync("--dry-run", code=8)
        self.assertEqual((report["outcome"], report["missing"]), ("partial", ["broken"]))
        (self.directory / "offer.json").write_text('{"key":"plan","value":"south"}\n')
        report = self.sync()
        self.assertEqual((report["outcome"], report["missing"]), ("resolved", []))

    def test_a_dry_run_explains_a_missing_quorum_and_an_unused_offer(self):
        self.serve("--memory", config='[[policy]]\nprefix = "plan"\nstrategy = "quorum"\n'
                                      '[[policy]]\nprefix = "count"\ntype = "counter"\n')
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        ada.ask(op="offer", key="plan", value="north")
        bob.ask(op="offer", key="plan", value="south")
        self.assertRegex(self.expect(4, "sync", "plan", "--dry-run").stdout,
                         r"(?s)2 of 2 members answered.*plan +no_quorum")
        bob.ask(op="offer", key="plan", value="north")
        self.assertEqual((self.sync()["outcome"], self.get("plan")), ("resolved", "north"))

        ada.ask(op="offer", key="count", value="many")
        self.assertRegex(self.expect(4, "sync", "count", "--dry-run").stdout,
                         r"(?s)count +rejected.*ada.*number")
        ada.ask(op="offer", key="count", value=3)
        self.out("sync", "count")
        self.assertEqual(self.get("count"), "3")

    def test_a_refused_total_counts_once_it_says_what_it_is(self):
        self.serve()

        def run(value, code=0, **hints):
            agent = self.attached_agent("ada")
            agent.ask(op="offer", key="jobs", value=value, crdt="counter", **hints)
            self.expect(code, "sync", "jobs")
            agent.wait_for("offer_settled", again=True)
            self.leave(agent, code=1 if code else 0)
            return int(self.get("jobs"))

        self.assertEqual([run(42), run(3, code=4), run(3, total="since_start")], [42, 42, 45])

    def test_a_proposal_shows_the_missing_vote_and_why_it_wrote_nothing(self):
        self.serve("--memory")

        def propose(name):
            self.out("propose", "move", "--id", name, "--electorate", "ada,bob", "--for", "1h",
                     "--threshold", "unanimous", "--write", "route=north")
            self.out("vote", name, "for", "--id", "ada")

        propose("first")
        token = self.out("claim", "take", "route", "--ttl", "1h").strip()
        self.assertRegex(self.out("proposal", "show", "first"), r"(?s)open.*ada .* for\nbob .* -\n")
        self.out("vote", "first", "for", "--id", "bob")
        self.assertIn("not applied: 'route' is claimed", self.out("proposal", "show", "first"))
        self.out("claim", "release", "route", "--token", token)
        propose("second")
        self.out("vote", "second", "for", "--id", "bob")
        self.assertTrue(self.json("proposal", "show", "second")["applied"])
        self.assertEqual(self.get("route"), "north")


if __name__ == "__main__":
    program.main()
