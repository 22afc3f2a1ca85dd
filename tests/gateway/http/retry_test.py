"""A request with an Idempotency-Key, retried after the coordinator has crashed."""

import program
from http_case import HttpCase


class Retry(HttpCase):
    def setUp(self):
        super().setUp()
        self.token = self.out("token", "new", "ada", "--tokens", "tokens").strip()
        self.serve_http("--http-tokens", "tokens")

    def crash(self):
        self.server.end()
        self.serve_http("--http-tokens", "tokens")

    def do(self, operation, **arguments):
        return self.call("/v1/" + operation, arguments)

    def once(self, operation, arguments, key=None):
        response = self.fetch("/v1/" + operation, arguments, {"Idempotency-Key": key or operation})
        return response.status, response.text

    def test_an_abandoned_request_is_refused_unless_it_has_run(self):
        first = self.once("put", {"key": "valve", "value": "half"}, "ran")
        for key in "ran", "late", "late":
            self.call("/v1/requests", None, {"Idempotency-Key": key}, method="DELETE")
        for _ in range(2):
            self.assertEqual(self.once("put", {"key": "valve", "value": "open"}, "late")[0], 422)
            self.assertEqual(self.once("put", {"key": "valve", "value": "half"}, "ran"), first)
            self.crash()
        self.call("/v1/requests", method="DELETE", status=400)
        [entry] = self.do("log", key="valve")["operations"]
        self.assertEqual((entry["writer"], entry["user"], entry["device"]), ("ada", "", ""))

    def test_every_kind_of_request_gets_its_first_response_and_changes_nothing(self):
        old = self.put("plan", "old")["revision"]
        for key in "plan", "job/1", "undone", "gone":
            head = self.put(key, "new")["revision"]
        self.put("doc", {"a": 1})
        self.do("node_create", tree="t", node="n", content="old")
        tokens = {name: self.do("claim", pattern=name)["token"] for name in ("x", "y")}
        for name in "t1", "t2":
            self.do("task_add", task_id=name, title=name)
        requests = {
            "purge": {"key": "gone"},
            "restore": {"key": "plan", "at": old},
            "patch": {"key": "doc", "patch": [{"op": "remove", "path": "/a"}]},
            "node_update": {"tree": "t", "node": "n", "content": "edited"},
            "node_create": {"tree": "t", "node": "m"},
            "import": {"records": [{"key": "imported", "value": 1}]},
            "delete_prefix": {"prefix": "job/"},
            "revert": {"by": "ada", "since": head - 2, "prefix": "undone"},
            "claim": {"pattern": "z"},
            "claim_release": {"pattern": "x", "token": tokens["x"]},
            "claim_renew": {"pattern": "y", "token": tokens["y"], "checkpoint": "first"},
            "task_claim": {},
            "task_add": {"title": "t", "task_id": None},
            "presence_set": {"space": "s", "entity": "e", "position": [0, 0], "durable": True},
        }
        first = {name: self.once(name, arguments) for name, arguments in requests.items()}
        self.assertEqual({status for status, _ in first.values()}, {200}, first)
        for key in "plan", "imported", "job/2", "undone", "gone":
            self.put(key, "newer")
        self.do("node_update", tree="t", node="n", content="newer")
        self.do("claim_renew", pattern="y", token=tokens["y"], checkpoint="newer")
        self.do("presence_set", space="s", entity="e", position=[5, 5])
        state = self.do("list")
        self.crash()
        self.assertEqual({name: self.once(name, body) for name, body in requests.items()}, first)
        self.assertEqual(self.do("list"), state)

    def test_a_key_stays_bound_to_its_request(self):
        self.once("put", {"key": "a", "value": 1}, "k")
        self.crash()
        self.assertEqual(self.once("put", {"key": "a", "value": 2}, "k")[0], 422)
        self.assertEqual(self.once("put", {"key": "a", "value": 1}, "k")[0], 200)

    def test_a_clear_is_not_repeated(self):
        self.put("a")
        first = self.once("clear", {"yes": True})
        self.put("b")
        self.crash()
        self.assertEqual(self.once("clear", {"yes": True}), first)
        self.do("get", key="b")

    def test_an_interrupted_wait_is_resumed_but_an_interrupted_round_is_unknown(self):
        self.put("a")
        self.attached_agent("idle")
        requests = {"task_claim": {"wait": "1m"},
                    "sync": {"keys": ["a"], "min_offers": 1, "timeout": "1m"}}
        for name, body in requests.items():
            self.begin("/v1/" + name, body, {"Idempotency-Key": name})
        self.until(lambda: self.metrics().get('open_rounds{swarm="default"}'), "the round")
        self.crash()
        self.do("task_add", title="t")
        self.assertEqual(self.once("task_claim", requests["task_claim"])[0], 200)
        status, text = self.once("sync", requests["sync"])
        self.assertEqual(status, 504)
        self.assertIn("was interrupted", text)

    def test_a_round_that_began_before_its_swarm_reports_what_it_committed_before_a_crash(self):
        policy = '[[policy]]\nprefix = "busy"\nstrategy = "vector"\n'
        options = {"listen": self.endpoint, "config": policy}
        self.server.end()
        self.serve_http("--http-tokens", "tokens", **options)
        sync = {"keys": ["a", "busy"], "min_offers": 1, "timeout": "10m"}
        self.begin("/v1/sync", sync, {"Idempotency-Key": "sync"})
        self.await_metrics({'errors_total{code="not_found"}': 1})  # the swarm has no journal yet
        # The handler writes `busy`, so the round commits `a` and asks again for `busy` alone.
        self.attached_agent("ada", "--on-state-request", f"""
            if [ -e restarted ]; then :
            elif grep -q '"a"'; then
                "{program.PROGRAM}" state put busy $$ --coordinator {self.endpoint} >&2
            else until [ -e restarted ]; do sleep 0.05; done
            fi
            echo '{{"key":"a","value":1}}'; echo '{{"key":"busy","value":1}}'""")
        self.until(lambda: self.fetch("/v1/get", {"key": "a"}).status == 200, "the first commit")
        self.server.end()
        (self.directory / "restarted").touch()
        self.serve_http("--http-tokens", "tokens", **options)
        self.assertIn("before the coordinator restarted", self.once("sync", sync)[1])

    def test_a_round_that_lost_its_caller_is_unknown_and_not_run_again(self) -> None:
        self.put("a")
        self.attached_agent("idle")
        sync = {"keys": ["a"], "min_offers": 1, "timeout": "10m"}
        connection = self.begin("/v1/sync", sync, {"Idempotency-Key": "sync"})
        self.until(lambda: self.metrics().get('open_rounds{swarm="default"}'), "the round")
        connection.close()
        self.until(lambda: self.once("sync", sync)[0] != 409, "the end of the first request")
        self.assertIn("may have taken effect", self.once("sync", sync)[1])

    def test_a_response_that_is_not_kept_is_unknown_and_not_run_again(self):
        for name in "t1", "t2":
            self.do("task_add", task_id=name, title=name, body="x" * 70_000)
        self.once("claim", {"pattern": "c", "checkpoint": "secret"})
        self.put("secret")
        self.do("purge", key="secret")
        self.assertEqual(self.once("task_claim", {})[0], 200)
        self.crash()
        self.assertIn("too large", self.once("task_claim", {})[1])
        self.assertIn("purge", self.once("claim", {"pattern": "c", "checkpoint": "secret"})[1])
        self.assertEqual(self.do("task_claim")["task_id"], "t2")

    def test_a_purge_whose_wait_was_interrupted_is_not_repeated(self):
        self.put("a", "old")
        purge = {"key": "a", "wait": True}
        connection = self.begin("/v1/purge", purge, {"Idempotency-Key": "purge"})
        self.until(lambda: self.fetch("/v1/get", {"key": "a"}).status == 404, "the purge")
        connection.close()
        self.put("a", "new")
        self.until(lambda: self.once("purge", purge)[0] != 409, "the end of the first request")
        self.assertEqual(self.do("get", key="a")["value"], "new")

    def test_the_key_of_notes_cannot_be_written(self):
        self.call("/v1/put", {"key": "~claim/~note", "value": "x"}, status=400)

    def test_a_failed_request_creates_no_swarm(self):
        self.assertEqual(self.once("restore", {"key": "a", "at": 1})[0], 404)
        self.assertEqual(self.do("coordinator_status")["swarms"], [])


if __name__ == "__main__":
    program.main()
