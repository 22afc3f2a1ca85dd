"""Writes that a program numbers itself."""

import json

import program
from members_test import Member, MemberCase

OUTBOX = "5f3a9c01d2e47b68"


class Outbox(MemberCase):
    def setUp(self):
        super().setUp()
        self.serve_http("--memory")

    def send(self, call, **outbox):
        """Makes the call through a membership of its own, and returns the reply."""
        ada = Member(self, id="ada", sequenced=True)
        lines = [{"seq": 1, "events_after": 0, "wait": "1s"},
                 call | {"outbox": {"id": OUTBOX} | outbox}]
        replies = []

        def is_answered():
            body = "\n".join(map(json.dumps, lines))
            events = self.call("/v1/members/calls", body, ada.headers)["events"]
            replies.extend(one["data"] for one in events if one["data"]["event"] == "reply")
            return replies

        self.until(is_answered, "the call is answered")
        return replies[0]["body"]

    def test_a_number_applies_once_whichever_membership_sends_it(self):
        incr = {"op": "incr", "key": "visits"}
        replies = [self.send(incr, number=number) for number in (1, 2, 1, 2)]
        self.assertEqual([one["revision"] for one in replies], [1, 2, 1, 2])
        self.assertEqual(self.send(incr, number=3, confirmed=2)["revision"], 3)
        self.assertIn("already confirmed", self.send(incr, number=2)["text"])
        self.assertEqual(self.call("/v1/get?key=visits")["value"], 3)
        known = self.call(f"/v1/outbox?id={OUTBOX}")
        self.assertEqual((known["confirmed"], [one["number"] for one in known["outcomes"]]),
                         (2, [3]))

    def test_a_repeated_task_keeps_its_generated_id(self):
        ids = {self.send({"op": "task_add", "title": "pack"}, number=1)["id"] for _ in range(2)}
        self.assertEqual([task["id"] for task in self.call("/v1/task_list")["tasks"]], [*ids])

    def test_a_write_is_refused_with_the_one_that_it_builds_on(self):
        self.send({"op": "put", "key": "plan", "value": 1, "if_version": 7}, number=1)
        reply = self.send({"op": "put", "key": "plan", "value": 2}, number=2, after=1)
        self.assertEqual(reply["reason"], "base_lost")

    def test_an_invalid_outbox_is_refused_with_the_cause(self):
        put = {"op": "put", "key": "plan", "value": 1}
        for call, outbox, cause in [
            (put, {"number": 1, "id": "x"}, "hexadecimal"),
            (put, {"number": 1, "confirmed": 1}, "above"),
            (put, {"number": 1, "age_ms": -1}, "age_ms"),
            (put, {"number": 1, "bases": [{}, {}]}, "one base for each key"),
            (put, {"number": 1, "bases": [{"cursor": "7"}]}, "EPOCH@REVISION"),
            ({"op": "get", "key": "plan"}, {"number": 1}, "only for a write"),
        ]:
            with self.subTest(outbox):
                self.assertIn(cause, self.send(call, **outbox)["text"])
        self.call("/v1/outbox?id=x", status=400)
        self.call("/v1/get?key=plan", status=404)


if __name__ == "__main__":
    program.main()
