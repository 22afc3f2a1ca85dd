"""The operation table over HTTP, and idempotency keys."""

import json
import signal
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import program
from http_case import HttpCase

ONCE = {"Idempotency-Key": "attempt-1"}


class Operations(HttpCase):
    def test_http_is_off_by_default(self):
        self.assertNotIn("http", self.serve("--memory").ready)

    def test_replies_equal_those_of_the_command_line(self):
        self.serve_http()
        key = "a b/<ü>&=+%"
        self.assertEqual(self.put(key, {"go": "north"})["level"], "durable")
        expected = self.json("state", "get", key)
        self.assertEqual(expected["value"], {"go": "north"})
        self.assertEqual(self.call("/v1/get", {"op": "get", "key": key}), expected)
        self.assertEqual(self.call("/v1/get?" + urllib.parse.urlencode({"key": key})), expected)

    def test_query_parameters_take_the_types_of_the_table(self):
        self.serve_http("--memory")
        for key in "123":
            self.put(key, query="?swarm=other")
        for query, keys in [("list?after=1&limit=1", ["2"]), ("get?keys=1&keys=3", ["1", "3"]),
                            ("get?keys=2", ["2"])]:
            records = self.call(f"/v1/{query}&swarm=other")["records"]
            self.assertEqual([record["key"] for record in records], keys)
        self.call("/v1/get?key=1", status=404)
        self.call("/v1/presence_set?space=s&entity=e&position=1,2&ttl=1h", b"")
        self.assertEqual(len(self.call("/v1/presence_near?space=s&at=1&at=2")["entities"]), 1)

    def test_failures_have_a_status_and_change_nothing(self):
        self.serve_http("--memory")
        self.put("k")
        for path, body, status, text in [
                ("put", {"key": "k", "value": 1, "if_version": 9}, 409, "version"),
                ("put", {"key": "k", "vaule": 1}, 400, "value"),
                ("put", b'{"key":', 400, "body"),
                ("put", b"[1]", 400, "object"),
                ("put?swam=a", {"key": "k", "value": 1}, 400, "swam"),
                ("put?swarm=a&swarm=b", {}, 400, "more than once"),
                ("put?swarm=", {}, 400, "swarm"),
                ("put?key=k&value=1", None, 405, "POST"),
                ("get?key=%ff", None, 400, "UTF-8"),
                ("get?key=missing", None, 404, "no such key"),
                ("list?limit=many", None, 400, "number"),
                ("changes?since=99", None, 410, "beyond"),
                ("put", {"swarm": "a"}, 400, "?swarm="),
                ("put", {"op": "delete", "key": "k"}, 400, '"op"'),
                ("putt", {}, 404, "did you mean '/v1/put'"),
                ("clear", {}, 400, "yes"),
                ("vote", {}, 400, "POST /v1/members"),
                ("no/such/thing", None, 404, "openapi")]:
            with self.subTest(path=path, body=body):
                self.assertIn(text, self.call("/v1/" + path, body, status=status)["text"])
        self.assertEqual(self.call("/v1/get?key=k")["version"], 1)

    def test_openapi_describes_the_table_and_every_path_is_served(self):
        self.serve_http()
        paths = self.call("/v1/openapi.json")["paths"]
        rows = {row["name"]: row for row in self.json("reference", "operations")["operations"]}
        for name, row in rows.items():
            with self.subTest(name):
                path = f"/v1/{name}"
                body = paths[path]["post"]["requestBody"]["content"]["application/json"]
                self.assertEqual(body["schema"]["required"], row["schema"]["required"])
                self.assertEqual(*(one["schema"]["properties"].keys() for one in (body, row)))
                if row["needs_agent"]:
                    self.assertIn("requiredMember", str(paths[path]["post"]["parameters"]))
                    self.call(path, body["example"], status=400)
                    continue
                body["example"].pop("wait", None)
                response = self.fetch(path, body["example"])
                self.assertNotIn(response.status, (405, 500), response.text)
                self.assertNotRegex(response.text, "unknown path|only a member can run")
        for path in paths.keys() - {f"/v1/{name}" for name in rows}:
            # The others need arguments. tests/cli/reply_variants_test.py, outbox_test.py,
            # retry_test.py, uploads_test.py and values_test.py call them.
            if not path.startswith(("/v1/members", "/v1/outbox", "/v1/parts", "/v1/requests",
                                    "/v1/value")):
                self.assertEqual(self.fetch(path, method="HEAD").status, 200, path)

    def test_a_claim_excludes_other_requests_and_passes_to_a_waiter(self):
        self.serve_http("--memory")
        token = self.call("/v1/claim", {"pattern": "k", "ttl": "1h"})["token"]
        self.call("/v1/claim", {"pattern": "k"}, status=409)
        waiter = self.begin("/v1/claim", {"pattern": "k", "wait": "1h"})
        self.call("/v1/put", {"key": "k", "value": 1, "token": token})
        self.call("/v1/claim_release", {"pattern": "k", "token": token})
        self.assertGreater(json.load(waiter.getresponse())["token"], token)

    def test_shutdown_does_not_wait_for_clients(self):
        self.serve_http("--memory")
        self.connect().connect()
        self.stream()
        self.begin("/v1/task_claim", {"wait": "1h"})
        self.await_metrics({"http_operations": 1})
        self.server.signal(signal.SIGTERM)
        self.assertEqual(self.server.wait(), 0)


class Idempotency(HttpCase):
    def test_concurrent_retries_apply_once(self):
        self.serve_http()
        with ThreadPoolExecutor(8) as pool:
            statuses = set(pool.map(lambda _: self.fetch("/v1/incr", {"key": "n"}, ONCE).status,
                                    range(16)))
        self.assertEqual(statuses - {409}, {200})
        replay = self.fetch("/v1/incr", {"key": "n"}, ONCE)
        self.assertEqual(replay.headers["Idempotent-Replayed"], "true")
        self.assertEqual(self.call("/v1/get?key=n")["value"], 1)

    def test_a_key_belongs_to_one_request_in_one_swarm(self):
        self.serve_http("--memory")
        self.put("", headers=ONCE, status=400)
        self.put("a", headers=ONCE)
        self.put("b", headers=ONCE, status=422)
        self.put("b", query="?swarm=other", headers=ONCE)
        for key in ("", "k" * 256):
            self.put("c", headers={"Idempotency-Key": key}, status=400)

    def test_a_retry_after_a_crash_applies_nothing(self):
        self.serve_http()
        self.put("doc", {"log": []})
        self.call("/v1/incr", {"key": "typed", "type": "resettable-counter"})
        calls = [("incr", {"key": "n"}), ("incr", {"key": "typed"}),
                 ("append", {"key": "song", "text": "la"}), ("task_add", {"title": "t"}),
                 ("propose", {"title": "p", "electorate": ["ada"], "open_for": "1h"}),
                 ("patch", {"key": "doc", "patch": [{"op": "add", "path": "/log/-", "value": 1}]})]

        def run_all():
            return [self.call("/v1/" + name, body, {"Idempotency-Key": str(number)})
                    for number, (name, body) in enumerate(calls)], self.call("/v1/list")

        first = run_all()
        self.server.end()
        self.serve_http()
        self.assertEqual(run_all(), first)


if __name__ == "__main__":
    program.main()
