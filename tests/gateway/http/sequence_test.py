"""The numbered calls of a member."""

import json
import random

import program
from members_test import Member, MemberCase


class Sequence(MemberCase):
    def setUp(self):
        super().setUp()
        self.serve_http("--memory")
        self.ada = Member(self, id="ada", sequenced=True, ttl="10m")

    def send(self, seq, *lines, status=200, **header):
        body = "\r\n".join(one if isinstance(one, str) else json.dumps(one)
                           for one in [{"seq": seq, **header}, *lines, ""])
        return self.call("/v1/members/calls", body, self.ada.headers, status=status)

    def replies(self):
        events = self.send(1, events_after=0)["events"]
        return {one["data"]["seq"]: {"id": one["id"], **one["data"]} for one in events
                if one["data"]["event"] == "reply"}

    def reply(self, seq):
        self.until(lambda: seq in self.replies(), f"call {seq} is answered")
        return self.replies()[seq]

    def test_calls_run_in_order_and_once_however_their_batches_arrive(self):
        dice = random.Random(1)
        calls = [{"op": "append", "key": "log", "elements": [str(n)]} for n in range(40)]
        accepted = 0
        while accepted < len(calls):
            start = max(accepted + dice.randint(-6, 3), 0)
            batch = calls[start:start + dice.randint(0, 6)]
            if start > accepted:
                self.send(start + 1, *batch, status=409)
            else:
                accepted = max(accepted, start + len(batch))
                self.assertEqual(self.send(start + 1, *batch)["accepted"], accepted)
        self.assertEqual(self.ada("get", key="log")["value"], [str(n) for n in range(40)])

    def test_each_of_many_pipelined_writes_is_answered(self):
        self.ada.listen()
        self.send(1, *({"op": "put", "key": "k", "value": n} for n in range(1000)))
        self.assertEqual([self.ada.wait_for("reply")["seq"] for _ in range(1000)],
                         list(range(1, 1001)))

    def test_invalid_state_of_an_earlier_membership_is_refused(self):
        for settings in ({"resumable": True}, {"sequenced": True, "resume": "1" * 32},
                         {"sequenced": True, "resume": "x", "tasks": {}}):
            self.call("/v1/members", settings, status=400)
        self.ada = Member(self, id="bob", sequenced=True, resumable=True, ttl="10m").listen()
        entry = {"kind": "entity", "names": ["yard/van"], "state": "AAE="}
        lines = [{"resume": [entry | {"kind": "other"}]}, {"resume": [entry | {"state": "?"}]},
                 *({"op": op, "key": "k", "value": 1, "resume": "AAE="} for op in ("offer", "put"))]
        self.send(1, *lines, {"resume": [entry]})
        self.assertEqual([self.reply(seq)["status"] for seq in range(1, 5)], [400] * 4)
        self.assertEqual(self.ada.wait_for("entity_lost")["entity"], "van")

    def test_a_reply_is_kept_until_it_is_confirmed(self):
        self.send(1, {"op": "get", "key": "plan"})
        for _ in range(2):
            reply = self.ada.listen().wait_for("reply")
            self.assertEqual((reply["seq"], reply["status"]), (1, 404))
        self.send(2, {"received": int(reply["id"])})
        self.assertEqual(self.replies(), {})

    def test_dropped_events_take_no_reply_with_them(self):
        self.ada.listen()
        self.send(1, {"op": "subscribe", "pattern": "big"})
        self.ada.wait_for("reply")
        for letter in "abc":
            self.put("big", letter * 300_000)
            self.ada.wait_for("change")
        events = self.send(2, events_after=0)["events"]
        self.assertEqual([one["data"]["event"] for one in events[:2]], ["reply", "lagged"])

    def test_a_read_counts_once_it_is_confirmed(self):
        write = {"op": "put", "key": "plan", "value": "mine", "if_unchanged": True}
        self.ada("put", key="plan", value="old")
        self.put("plan")
        self.send(1, {"op": "get", "key": "plan"})
        self.send(2, write, {"received": self.reply(1)["id"]}, write, write)
        self.assertEqual([self.reply(seq)["status"] for seq in (2, 4, 5)], [409, 200, 200])

    def test_only_a_call_that_knew_of_a_state_request_passes_its_round(self):
        self.ada = Member(self, sequenced=True, answers_state_requests=True).listen()
        read = {"op": "get", "key": "k"}
        self.send(1, {"op": "sync", "keys": ["k"], "timeout": "1m"})
        asked = self.ada.wait_for("state_request")
        self.send(2, read, {"received": int(asked["id"])}, read)
        self.assertEqual(self.reply(4)["status"], 404)
        offers = [{"key": "k", "value": 7}]
        self.send(5, {"answer": {"request_id": asked["request_id"], "offers": offers}})
        self.assertEqual(self.reply(2)["body"]["value"], 7)

    def test_a_state_request_can_be_taken_ahead_of_the_stream(self):
        self.ada = Member(self, sequenced=True, answers_state_requests=True)
        self.send(1, {"op": "sync", "keys": ["k"], "timeout": "1m"})
        self.until(lambda: "state_requests" in self.send(1), "the request is overdue")
        [asked] = self.send(1)["state_requests"]
        self.send(2, {"asked": asked["id"]}, {"op": "get", "key": "k"})
        self.assertEqual(self.reply(3)["status"], 404)
        answer = {"request_id": asked["data"]["request_id"], "offers": []}
        self.assertNotIn("state_requests", self.send(4, {"answer": answer}))

    def test_an_abandoned_grant_is_released(self):
        self.send(1, *({"op": "claim", "pattern": f"k{n}"} for n in range(20)))
        self.reply(20)
        self.send(21, *({"abandon": seq} for seq in range(1, 20)))
        self.until(lambda: list(self.holders()) == ["k19"], "the others are released")

    def test_a_purge_erases_unconfirmed_replies_with_values(self):
        self.send(1, {"op": "put", "key": "k", "value": "secret"}, {"op": "get", "key": "k"})
        self.assertEqual(self.reply(2)["body"]["value"], "secret")
        self.call("/v1/purge", {"key": "k"})
        self.until(lambda: self.reply(2)["body"].get("erased"), "the reply is erased")
        self.assertEqual(self.reply(1)["status"], 200)

    def test_an_invalid_line_uses_up_only_its_number(self):
        lines = ["{", "[]", {"op": "putt"}, {"op": "leave"}, {"received": 99}, {"abandon": "x"},
                 {"answer": {"request_id": 1}}]
        self.send(1, *lines, {"op": "incr", "key": "n"})
        self.assertEqual([self.reply(seq)["status"] for seq in range(1, 9)], [400] * 7 + [200])

    def test_an_invalid_batch_runs_nothing(self):
        call = {"op": "incr", "key": "n"}
        self.send(0, call, status=400)
        self.send(1, *[call] * 1025, status=400)
        for header in ({"wait": "1s"}, {"events_after": 9}, {"events_after": 0, "wait": "1m"}):
            self.send(1, call, status=400, **header)
        self.assertEqual(self.send(1)["accepted"], 0)
        Member(self)("members/calls", 400, seq=1)

    def test_malformed_acknowledged_writes_are_refused(self):
        write = {"epoch": "0123456789abcdef", "revision": 1}
        for writes in (7, [7], [{}], [write | {"epoch": "0123"}], [write | {"revision": -1}],
                       [write | {"key": "k"}], [write] * 1025):
            refusal = self.call("/v1/members", {"acknowledged": writes}, status=400)
            self.assertIn("acknowledged", refusal["text"])

    def test_writes_under_the_claims_of_an_earlier_membership_are_denied(self):
        token = self.ada("claim", pattern="plan/*")["token"]
        self.ada.leave()
        self.call("/v1/members", {"lost_claims": {"plan/*": 0.5}}, status=400)
        ada = Member(self, id="ada", lost_claims={"plan/*": token})
        self.assertEqual(ada("put", 403, key="plan/a", value=1)["reason"], "stale_token")
        ada("claim_release", 403, pattern="plan/*")
        ada("put", key="plan/a", value=1)


if __name__ == "__main__":
    program.main()
