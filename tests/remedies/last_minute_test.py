"""The health checks that take long to fail or to pass again. They share one minute of waiting."""

import contextlib
import ctypes
import os
import signal

import program
from database_case import DatabaseCase, fetch
from postgres import wait_until
from remedy_case import RemedyCase, probe

HTTP = ("--http", "127.0.0.1:0")
PTRACE_SEIZE = 0x4206
PTRACE_INTERRUPT = 0x4207


def suspend_main_thread(child):
    """Unlike SIGSTOP, this leaves the threads that answer probes running."""
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    ptrace.argtypes = [ctypes.c_long] * 4
    for request in (PTRACE_SEIZE, PTRACE_INTERRUPT):
        if ptrace(request, child.pid, 0, 0) != 0:
            raise OSError(ctypes.get_errno(), "ptrace failed")
    os.waitpid(child.pid, 0)


class SlowChecks(DatabaseCase, RemedyCase):
    replicas = 1

    def test_each_check_passes_again_after_its_remedy(self):
        with self.recent_failures(), self.stuck_event_loop():
            node = self.node("node", *HTTP, lease="2m")
            self.put("plan", "north")
            self.slow_commits(node)
            self.stalled_commit(node)

    @contextlib.contextmanager
    def recent_failures(self):
        server = self.serve_with_diverged_agent()
        self.await_check("replicas", "ok")
        self.damaged_replica()
        self.silent_member()
        self.fast_sender()
        yield
        self.assertTrue(self.ada.ask(op="incr", key="count")["ok"])
        for name in ("replicas", "rounds", "overload"):
            wait_until(lambda: probe(server)()[name]["status"] == "ok", f"the check {name}")
        self.leave(self.ada)
        self.assertEqual(self.json("doctor", "--store", "ada")["findings"], [])

    def serve_with_diverged_agent(self):
        """The agent's store holds another value at the same revision as the coordinator's."""
        # A heartbeat would find the difference before a round does.
        options = {"heartbeat": "10m", "config": '[limits]\nwrites_per_second = 20\nburst = "1s"\n'}
        server = self.serve("--data", "first", **options)
        self.put("plan", "north")
        self.stop(server)
        self.copy_store("first", "second")
        for stamp in ("ORIGIN", "db/STAMPED"):  # so that the copy goes unnoticed
            (self.directory / "second" / stamp).unlink()
        server = self.serve("--data", "first", **options)
        self.put("plan", "west")
        agent = self.attached_agent("ada", "--data", "ada")
        self.assertEqual(agent.ask(op="get", key="plan", at_least=2)["value"], "west")
        self.leave(agent)
        self.stop(server)
        server = self.serve("--data", "second", *HTTP, **options)
        self.put("plan", "south")
        return server

    def damaged_replica(self):
        self.ada = self.attached_agent("ada", "--data", "ada")
        self.assertEqual(self.ada.ask(op="get", key="plan")["value"], "west")
        self.out("sync", "plan")
        self.await_warning("replicas", "Rounds repair replicas")
        self.until(lambda: self.ada.ask(op="get", key="plan")["value"] == "south", "the repair")

    def silent_member(self):
        self.ada.signal(signal.SIGSTOP)
        report = self.json("sync", "plan", "--timeout", program.BRIEF_TIMEOUT, code=6)
        self.await_warning("rounds", "Run `waggle sync KEY` to see who does not answer")
        self.assertEqual(report["missing"], ["ada"])
        self.ada.signal(signal.SIGCONT)
        self.assertEqual(self.json("sync", "plan")["missing"], [])

    def fast_sender(self):
        """Sends bursts until it is limited. After that it sends only one write at a time."""
        while not any(event.get("code") == "overloaded" for event in self.ada.events):
            self.assertLess(len(self.ada.events), 10_000, "the sender is never limited")
            self.ada.send(*[{"op": "incr", "key": "count"}] * 10)
            self.ada.ask(op="incr", key="count")
        self.await_warning("overload", "Find the sender with `waggle agent ls`; slow it down")
        [sender] = self.json("agent", "ls")["agents"]
        self.assertEqual((sender["agent"], sender["over_limit"] > 0), ("ada", True))
        self.until(lambda: self.ada.ask(op="status")["outbox"] == 0, "the burst is committed")

    @contextlib.contextmanager
    def stuck_event_loop(self):
        server = self.serve("--data", "stuck", *HTTP)
        self.put("plan", "north")
        self.await_check("event_loop", "ok", probe(server))
        suspend_main_thread(server.process)
        yield
        wait_until(lambda: fetch(server, "/healthz")[0] == 503, "the liveness probe to fail")
        check = self.await_check("event_loop", "critical", probe(server))
        self.assertEqual(check["remedy"], "Restart the coordinator.")
        server.end()
        server = self.serve("--data", "stuck", *HTTP)
        self.await_check("event_loop", "ok", probe(server))
        self.assertEqual((fetch(server, "/healthz")[0], self.get("plan")), (200, "north"))

    def slow_commits(self, node):
        """A trigger delays the store's writes, as a loaded disk does."""
        agent = self.attached_agent("bob")

        def after_writes(count):
            def checks():
                for _ in range(count):
                    self.assertTrue(agent.ask(op="incr", key="writes")["ok"])
                return probe(node)()

            return checks

        self.sql("CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS "
                 "$$ BEGIN PERFORM pg_sleep(0.3); RETURN NULL; END $$",
                 "CREATE TRIGGER delay AFTER INSERT ON waggle.log EXECUTE FUNCTION delay()")
        self.await_warning("commit_latency", "Check disk and CPU load", after_writes(1))
        self.sql("DROP FUNCTION delay CASCADE")
        self.await_check("commit_latency", "ok", after_writes(20))

    def stalled_commit(self, node):
        agent = self.attached_agent("writer")
        replica = self.postgres.servers[1]
        replica.crash()
        agent.send({"op": "incr", "key": "count", "id": 1})
        check = self.await_check("commit_progress", "critical", probe(node))
        self.assertIn("Check the disk or database", check["remedy"])
        node.wait_for_message("no answer within 5 s")
        self.assertIn("waits for a synchronous replica", self.admin("status")["problem"])
        replica.start()
        agent.wait_for("settled", id=1, code="committed")
        self.await_check("commit_progress", "ok", probe(node))
        wait_until(lambda: fetch(node, "/readyz")[0] == 200, "the node to be ready")
        self.assertEqual((self.admin("status")["problem"], self.get("count")), (None, "1"))


if __name__ == "__main__":
    program.main()
