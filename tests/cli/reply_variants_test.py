"""Checks the schemas against replies that the operations' examples do not produce."""

import json
import unittest

import program
import reply_check
from reply_case import ReplyCase

CONFIG = """
[[policy]]
prefix = "manual/"
strategy = "manual"
[[policy]]
prefix = "live/"
class = "ephemeral"
time_to_live = "1h"
[[schedule]]
name = "hourly"
keys = ["plan"]
every = "1h"
"""
VALUES = [
    {"op": "put", "key": "text", "value": "x", "metadata": {"a": "b"}, "ttl": "1h"},
    {"op": "put", "key": "dir/json", "value": None},
    {"op": "put", "key": "bytes", "base64": "/w=="},
    {"op": "put", "key": "multi", "value": 1, "beside": True},
    {"op": "put", "key": "live/a", "value": 1, "ephemeral": True},
    *({"op": "incr", "key": kind, "type": kind}
      for kind in ("counter", "grow-counter", "resettable-counter", "bounded-counter")),
    *({"op": "add", "key": kind, "type": kind, "elements": ["a", {"base64": "/w=="}]}
      for kind in ("set", "grow-set", "remove-wins-set")),
    *({"op": "on", "key": kind, "type": kind} for kind in ("enable-flag", "disable-flag")),
    {"op": "max", "key": "max", "value": 1.5},
    {"op": "min", "key": "min", "value": "a", "kind": "bytes"},
    {"op": "once", "key": "once"},
    {"op": "setfield", "key": "map", "field": ["a", "b"], "value": 1},
    {"op": "append", "key": "list", "elements": ["a"]},
    {"op": "append", "key": "shared-text", "text": "a"},
    {"op": "node_create", "tree": "t", "node": "a", "type": "folder", "embedding": [1, 0]},
    {"op": "node_create", "tree": "t", "node": "b", "parent": "a", "metadata": {"n": 1}},
    {"op": "put", "key": "gone", "value": 1},
    {"op": "delete", "key": "gone"},
]
READS = [
    {"op": "list"}, {"op": "list", "limit": 2}, {"op": "export"}, {"op": "log", "limit": 3},
    {"op": "get", "keys": ["text", "gone"]}, {"op": "get", "key": "map", "field": "a"},
    {"op": "get", "key": "text", "at": 1}, {"op": "changes", "since": 1},
    {"op": "diff", "from": 1}, {"op": "key_page"}, {"op": "key_page", "limit": 1},
    {"op": "key_history", "key": "gone", "scan": True, "values": True, "limit": 1},
    {"op": "tree_show", "tree": "t"}, {"op": "node_get", "tree": "t", "node": "a"},
    {"op": "agent_history", "agent": "ada", "limit": 1},
    {"op": "node_page", "tree": "t", "node": "a"},
    {"op": "schedule_list"}, {"op": "delete", "key": "live/a", "ephemeral": True},
]
SPATIAL = [
    {"op": "presence_set", "space": "earth", "entity": "e", "lat": 1, "lon": 2,
     "velocity": [1, 0], "durable": True, "attributes": {"a": 1.5, "b": "c", "d": True}},
    {"op": "presence_set", "space": "earth", "entity": "p", "lat": 1, "lon": 2, "trail": "1h",
     "broadcast_radius": 5, "max_propagation": 1, "privacy": {"precision": 10}},
    {"op": "presence_set", "space": "earth", "entity": "p", "lat": 2, "lon": 2,
     "predicted": True, "confidence": 0.5, "predicted_for": "1h"},
    {"op": "presence_trail", "space": "earth", "entity": "p"},
    {"op": "presence_near", "space": "earth", "past": True},
    {"op": "presence_near", "space": "earth", "extrapolate": True},
    {"op": "presence_near", "space": "earth", "geojson": True},
    {"op": "presence_spaces"},
    {"op": "realtime_set", "category": "c", "key": "k", "base64": "/w=="},
    {"op": "realtime_set", "category": "c", "key": "k", "value": 1, "expected_version": 9,
     "strategy": "lww"},
    {"op": "realtime_set", "category": "c", "key": "guess", "value": 1, "predicted": True,
     "confidence": 0.5, "predicted_for": "5m"},
]
FAILURES = [
    {"op": "put", "key": "text", "value": "y", "if_version": 99},
    {"op": "incr", "key": "text"},
    {"op": "put", "key": "text", "value": 1, "ephemeral": True},
    {"op": "get", "key": 1},
    {"op": "task_claim", "of": "none"},
    {"op": "purge", "key": "never"},
    {"op": "changes", "since": 9999},
    {"op": "realtime_set", "category": "c", "key": "k", "value": 2, "expected_version": 9,
     "strategy": "manual"},
]


class Variants(ReplyCase):
    def setUp(self):
        super().setUp()
        self.serve_http(config=CONFIG)

    def callers(self):
        """Each kind of caller, in a swarm of its own."""
        return [self.lines_agent("ada", "default"), self.client("second"),
                self.member("ada", "third")]

    def test_values_of_every_type_pages_and_failures(self):
        for caller in self.callers():
            for call in VALUES + READS + SPATIAL:
                caller.ask(call)
            for call in FAILURES:
                self.assertFalse(caller.run(call)[0], call)
            self.assertTrue(caller.ask({"op": "realtime_snapshot", "category": "c"})["conflicts"])

    def test_claims_and_tasks_at_every_stage(self):
        for caller in self.callers():
            token = caller.ask({"op": "claim", "pattern": "a", "checkpoint": {"n": 1}})["token"]
            caller.ask({"op": "claim_release", "pattern": "a", "token": token, "checkpoint": "x"})
            for name, after in (("done", []), ("later", []), ("held", []), ("waits", ["held"])):
                caller.ask({"op": "task_add", "task_id": name, "title": name, "after": after,
                            "body": [1], "needs": ["c"], "priority": 1, "backoff": "1h"})
            for name, report in (("done", {"op": "task_done", "result": 1}),
                                 ("later", {"op": "task_fail", "why": "no"}),
                                 ("held", {"op": "claim_renew"})):
                grant = caller.ask({"op": "task_claim", "of": name, "can": ["c"]})
                subject = "pattern" if name == "held" else "task_id"
                caller.ask({**report, subject: grant[subject], "token": grant["token"]})
            tasks = caller.ask({"op": "task_list", "all": True})["tasks"]
            self.assertEqual([task["stage"] for task in tasks], [task["id"] for task in tasks])
            for op in ("claim_list", "claim_page", "task_page", "swarm_summary"):
                caller.ask({"op": op})
            for task in tasks:
                for op in ("task_links", "task_attempts"):
                    caller.ask({"op": op, "task_id": task["id"]})
            caller.ask({"op": "agent_show", "agent": "ada"})

    def test_proposals_rounds_conflicts_and_events(self):
        ada, bob = (self.lines_agent(name, "default") for name in ("ada", "bob"))
        client = self.client("default")
        ada.ask({"op": "watch"})
        ada.ask({"op": "presence_watch", "space": "earth", "watch": "w"})
        ada.ask({"op": "realtime_watch", "category": "c"})
        for call in VALUES[:5] + SPATIAL:
            bob.ask(call)
        ada.ask({"op": "realtime_view", "category": "c"})
        terms = {"op": "propose", "title": "t", "electorate": ["ada", "bob"], "open_for": "1h"}
        ada.ask({**terms, "proposal_id": "plain", "writes": [{"key": "w", "value": 1}], "groups": 1,
                 "weights": {"ada": 1.5}, "labels": {"ada": "x", "bob": "y"}, "participation": 1})
        ada.ask({**terms, "proposal_id": "choice", "options": ["a", "b"], "write_choice": "way",
                 "method": "runoff"})
        for value, agent in enumerate((ada, bob)):
            client.ask({"op": "proposal_show", "proposal_id": "plain"})
            agent.ask({"op": "vote", "proposal_id": "plain", "vote": "for"})
            agent.ask({"op": "vote", "proposal_id": "choice", "vote": ["a"]})
            for key in ("manual/k", "auto"):
                agent.ask({"op": "offer", "key": key, "value": value})
            agent.ask({"op": "offer", "key": "text", "value": 1, "crdt": "counter"})
        keys = ["manual/k", "auto", "text"]
        client.run({"op": "sync", "keys": keys, "dry_run": True})
        ada.ask({"op": "sync", "keys": keys})
        self.assertTrue(client.ask({"op": "conflict_list"})["conflicts"])
        self.assertTrue(client.ask({"op": "receipt_list"})["receipts"])
        self.assertIn("tally", client.ask({"op": "proposal_list", "all": True})["proposals"][0])
        for op in ("conflict_page", "proposal_page", "round_list", "round_show", "agent_page",
                   "receipt_page"):
            client.ask({"op": op})
        client.ask({"op": "revert", "by": "bob", "since": 0, "dry_run": True})
        bob.ask({"op": "claim", "pattern": "c", "checkpoint": 1})
        self.assertFalse(ada.run({"op": "claim", "pattern": "c", "wait": "100ms"})[0])
        bob.ask({"op": "claim_handover", "pattern": "c", "to": "ada"})
        for name in ("change", "ephemeral", "enter", "realtime", "offer_settled", "claim_gained"):
            ada.process.wait_for(name, again=True)
        ada.ask({"op": "offer", "key": "left", "value": 1})
        ada.ask({"op": "leave"})

    def test_the_other_routes_and_the_change_stream(self):
        client = self.client("default")
        for call in VALUES:
            client.ask(call)
        for path in ("/v1/whoami", "/v1/metrics", "/healthz", "/readyz"):
            self.request("GET", path)
        for path in ("/v1/metrics", "/v1/swarm_summary"):
            self.assertTrue(self.request("GET", path, "history=true")[1]["history"])
        self.assertEqual(self.request("GET", "/v1/get", "key=gone")[0], 404)
        events = self.events("/v1/events", "since=1")
        while next(events)[1].get("key") != "gone":
            pass
        client.ask({"op": "clear", "yes": True})
        while next(events)[0] != "reset":
            pass

    def test_the_member_routes_and_stream(self):
        member = self.member("ada", "default", answers_state_requests=True)
        events = self.events("/v1/members/events", headers=member.headers)

        def await_event(name):
            return next(data for event, data in events if event == name)

        member.ask({"op": "subscribe", "pattern": "k"})
        member.ask({"op": "watch"})
        bob = self.lines_agent("bob", "default")
        bob.ask({"op": "put", "key": "k", "value": 1})
        await_event("change")
        bob.ask({"op": "propose", "title": "t", "open_for": "1h"})
        await_event("proposal")
        bob.process.send({"op": "sync", "keys": ["k"], "timeout": "30s"})
        answer = {"request_id": await_event("state_request")["request_id"],
                  "offers": [{"key": "k", "value": 2}]}
        for method, path, body, status in (("POST", "/v1/members/answer", answer, 200),
                                           ("POST", "/v1/members/renew", None, 200),
                                           ("DELETE", "/v1/members", None, 200),
                                           ("POST", "/v1/members/renew", None, 410)):
            self.assertEqual(self.request(method, path, "", body, member.headers)[0], status)
        await_event("error")

    def test_the_served_document_is_the_printed_one_and_its_references_resolve(self):
        connection = self.connect()
        connection.request("GET", "/v1/openapi.json")
        self.assertEqual(json.load(connection.getresponse()), self.responses.document)
        for document in (self.responses.document, self.lines.table):
            json.loads(json.dumps(document),
                       object_hook=lambda node: reply_check.resolve(node, document))


class Checker(unittest.TestCase):
    def test_each_kind_of_mismatch_is_found(self):
        schema = {"type": "object", "required": ["n"], "properties": {
            "n": {"type": "integer"},
            "words": {"type": "array", "items": {"anyOf": [{"enum": ["a"]}, {"type": "null"}]}}}}
        self.assertFalse(reply_check.problems({"n": 1, "words": ["a", None]}, schema, {}))
        for wrong in ({}, {"n": True}, {"n": 1.5}, {"n": 1, "more": 1}, {"n": 1, "words": ["b"]}):
            self.assertTrue(reply_check.problems(wrong, schema, {}), wrong)


if __name__ == "__main__":
    program.main()
