"""Members over HTTP."""

import concurrent.futures
import json
import os

import program
from http_case import HttpCase, next_event

RULES = """
[[rule]]
agents = ["boss"]
allow = ["read", "write", "claim", "administer"]

[[rule]]
agents = ["guest"]
keys = ["open/*"]
allow = ["read", "write", "claim"]
"""


class Member:
    def __init__(self, case, query="", **options):
        self.case = case
        opened = case.call("/v1/members" + query, options)
        self.agent = opened["agent"]
        self.headers = {"Waggle-Member": opened["member"]}
        if case.token:
            self.headers["Authorization"] = f"Bearer {case.token}"
        self.events = None

    def __call__(self, path, status=200, headers=None, **arguments):
        return self.case.call("/v1/" + path, arguments, {**self.headers, **(headers or {})},
                              status=status)

    def listen(self, after=None):
        resume = {} if after is None else {"Last-Event-ID": after}
        self.connection = self.case.begin("/v1/members/events", None, {**self.headers, **resume})
        self.events = self.connection.getresponse()
        self.case.addCleanup(self.events.close)
        self.case.assertEqual(next_event(self.events)["event"], "ready")
        return self

    def hang_up(self):
        self.events.close()
        self.connection.close()

    def wait_for(self, name):
        while (event := next_event(self.events))["event"] != name:
            pass
        return event

    def leave(self):
        self.case.call("/v1/members", headers=self.headers, method="DELETE")


class MemberCase(HttpCase):
    def holders(self):
        return {claim["pattern"]: claim["holder"] for claim in self.call("/v1/claim_list")["claims"]
                if claim["held"]}

    def in_background(self, function, *arguments, **options):
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown, wait=False)
        return pool.submit(function, *arguments, **options)


class Offers(MemberCase):
    def test_an_offer_changes_a_field_that_its_author_has_patched(self):
        self.serve_http(config='[[policy]]\nprefix = ""\nstrategy = "merge"\n')
        bob = self.attached_agent("bob")
        authors = {"ada": Member(self, id="ada", ttl="10m"),
                   "bob": lambda op, **arguments: bob.ask(op=op, **arguments)}
        for key, call in authors.items():
            with self.subTest(key):
                first = self.call("/v1/put", {"key": key, "value": {"a": 0, "b": 0}})
                call("get", key=key, at_least=first["revision"])
                self.call("/v1/put", {"key": key, "value": {"a": 1, "b": 0}})
                for offered in 0, 2:  # based on the read, then on the first offer
                    call("patch", key=key, patch={"b": 1})
                    call("offer", key=key, value={"a": 0, "b": offered})
                    self.out("sync", key)
                    self.assertEqual(self.json("state", "get", key)["value"],
                                     {"a": 1, "b": offered})


class Anonymous(MemberCase):
    def setUp(self):
        super().setUp()
        self.serve_http("--memory", config='[[policy]]\nprefix = "careful"\nstrategy = "manual"\n')

    def test_a_wait_for_a_claim_ends_with_its_request_or_when_it_is_stopped(self):
        def waiters():
            return self.call("/v1/claim_list").get("waiters")

        self.out("claim", "take", "k", "--ttl", "1h")
        ada = Member(self, id="ada")
        for headers in (ada.headers, {}):
            request = self.begin("/v1/claim", {"pattern": "k", "wait": "1h"}, headers)
            self.until(waiters, "the claim is awaited")
            request.close()
            self.until(lambda: not waiters(), "the claim is no longer awaited")
        request = self.begin("/v1/claim", {"pattern": "k", "wait": "1h", "caller": "x"},
                             ada.headers)
        self.until(waiters, "the claim is awaited")
        self.assertEqual(ada("stop_waiting", caller="y")["stopped"], 0)
        self.assertEqual(ada("stop_waiting", caller="x")["stopped"], 1)
        self.assertEqual(json.load(request.getresponse())["code"], "timeout")

    def test_a_member_is_told_that_its_task_was_cancelled(self):
        ada = Member(self, id="ada").listen()
        self.out("task", "add", "t", "--id", "t")
        ada("task_claim", ttl="1h")
        self.out("task", "cancel", "t")
        self.assertEqual(ada.wait_for("claim_lost")["cause"], "cancelled")

    def test_a_member_joins_a_crdt_round_beside_another_agent(self):
        bob = self.attached_agent("bob")
        bob.ask(id=1, op="offer", key="seen", value=4, crdt="counter")
        Member(self, id="cy")("offer", key="seen", value=20, crdt="counter")
        ada = Member(self, id="ada", answers_state_requests=True).listen()
        report = self.in_background(ada, "sync", keys=["seen"], timeout="30s")
        asked = ada.wait_for("state_request")
        self.assertEqual(asked["keys"], ["seen"])
        ada("members/answer", 400, request_id=asked["request_id"], offers=[{"value": 1}])
        ada("members/answer", 404, request_id=99, offers=[])
        ada("members/answer", request_id=asked["request_id"],
            offers=[{"key": "seen", "value": 300, "crdt": "counter"}])
        ada("members/answer", 404, request_id=asked["request_id"], offers=[])
        report.result()
        self.assertEqual(ada("get", key="seen")["value"], 324)
        self.assertTrue(ada.wait_for("offer_settled")["took"])

    def test_a_member_knows_the_versions_that_its_operations_read_and_wrote(self):
        ada = Member(self, id="ada")
        for key in ("a", "b"):
            ada("put", key=key, value=1)
        ada("import", records=[{"key": "a", "value": 2}])
        ada("put", key="a", value=3, if_unchanged=True)
        self.call("/v1/delete", {"key": "b"})
        ada("put", 409, key="b", value=2, if_unchanged=True)
        ada("list")
        ada("put", key="b", value=2, if_unchanged=True)

    def test_an_answer_must_be_json_but_an_invalid_offer_spares_the_rest(self):
        ada = Member(self, id="ada", answers_state_requests=True).listen()
        report = self.in_background(ada, "sync", keys=["good"], timeout="30s")
        asked = ada.wait_for("state_request")["request_id"]
        for status, bad in (400, {"value": float("nan")}), (200, {"value": 1, "crdt": "nonsense"}):
            ada("members/answer", status, request_id=asked,
                offers=[{"key": "bad", **bad}, {"key": "good", "value": 1}])
        self.assertEqual(report.result()["outcome"], "resolved")

    def test_a_member_reads_while_it_answers_its_own_round(self):
        ada = Member(self, id="ada", answers_state_requests=True).listen()
        ada("put", key="seen", value=1)
        report = self.in_background(ada, "sync", keys=["seen"], timeout="30s")
        asked = ada.wait_for("state_request")
        value = ada("get", key="seen")["value"]
        ada("members/answer", request_id=asked["request_id"],
            offers=[{"key": "seen", "value": value + 1}])
        self.assertEqual(report.result()["missing"], [])

    def test_a_member_is_told_of_proposals_and_votes_beside_another_agent(self):
        bob = self.attached_agent("bob")
        self.call("/v1/propose", {"title": "not for ada", "electorate": ["bob"]})
        self.call("/v1/propose", {"title": "go", "proposal_id": "go", "threshold": "unanimous",
                                  "electorate": ["ada", "bob"],
                                  "writes": [{"key": "route", "value": "north"}]})
        ada = Member(self, id="ada").listen()
        event = next_event(ada.events)
        self.assertEqual((event["proposal_id"], event["proposal"]["title"]), ("go", "go"))
        bob.ask(id=1, op="vote", proposal_id="go", vote="for")
        self.assertEqual(ada("vote", proposal_id="go", vote="for")["id"], "go")
        self.assertEqual(ada("get", key="route")["value"], "north")
        later = ada("propose", title="later")["id"]
        self.assertEqual(next_event(ada.events)["proposal_id"], later)

    def test_operations_answer_as_they_do_without_a_membership(self):
        ada = Member(self, "?swarm=a", id="ada")
        self.put("first", query="?swarm=b")
        ada("put", key="first", value="x")
        for operation, arguments in [
                ("get", {"key": "k"}), ("delete", {"key": "k"}), ("put", {"key": "k"}),
                ("put", {"key": "k", "value": {"a": 1}}),
                ("put", {"key": "k", "value": 2, "if_absent": True}),
                ("patch", {"key": "k", "patch": {"b": 2}}), ("get", {"key": "k", "at_least": 1}),
                ("incr", {"key": "n", "type": "gcounter"}), ("incr", {"key": "n"}),
                ("incr", {"key": "k"}), ("get", {"key": "n"}),
                ("add", {"key": "s", "elements": ["a", "b"]}),
                ("remove", {"key": "s", "elements": ["a"]}), ("get", {"key": "s"}),
                ("append", {"key": "t", "text": "world"}),
                ("insert", {"key": "t", "at": 0, "text": "hello "}), ("get", {"key": "t"}),
                ("node_create", {"tree": "notes", "node": "tea", "content": "Buy tea"}),
                ("node_get", {"tree": "notes", "node": "tea"}), ("list", {"glob": "?"}),
                ("task_add", {"title": "t", "task_id": "t"}), ("task_cancel", {"task_id": "t"}),
                ("task_cancel", {"task_id": "none"}), ("cancel", {"proposal_id": "none"}),
                ("claim", {"pattern": "c"}), ("delete", {"key": "k"})]:
            with self.subTest(operation=operation, arguments=arguments):
                plain = self.fetch(f"/v1/{operation}?swarm=b", arguments)
                body, expected = ada(operation, plain.status, **arguments), json.loads(plain.text)
                self.assertLessEqual(expected.keys(), body.keys())
                for name in "key", "id", "code", "value", "changed", "content":
                    self.assertEqual(body.get(name), expected.get(name))
        self.assertEqual(ada("get", key="first")["writer"], "ada")
        self.assertEqual(ada("status")["keys"], 0)

    def test_if_unchanged_refers_to_what_the_member_has_read(self):
        ada = Member(self, id="ada")
        ada("put", 400, key="careful", value=0, if_unchanged=True)
        ada("get", 404, key="careful")
        for value in 1, 2:
            ada("put", key="careful", value=value, if_unchanged=True)
        self.put("careful", 3)
        ada("put", 409, key="careful", value=4, if_unchanged=True)
        ada("patch", 409, key="careful", patch={}, if_unchanged="true")
        ada("get", key="careful")
        ada("put", key="careful", value=5, if_unchanged=True)
        ada("subscribe", pattern="careful")
        ada("get", key="careful")
        self.put("careful", 6)
        ada("delta")
        ada("put", 202, key="careful", value=7)

    def test_if_unchanged_does_not_count_on_a_change_that_may_have_crossed_it(self):
        ada = Member(self, id="ada").listen()
        ada("subscribe", pattern="plan")
        self.put("plan", "north")
        for value in ("east", "west"):
            ada.wait_for("change")
            ada("put", key="plan", value=value, if_unchanged=True)
        ada.wait_for("change")
        self.put("plan", "south")
        ada.wait_for("change")
        ada("put", 409, key="plan", value="up", if_unchanged=True)
        ada("get", key="plan")
        ada("put", key="plan", value="up", if_unchanged=True)

    def test_if_unchanged_works_after_many_reads_and_null_arguments(self):
        ada = Member(self)
        ada("get", keys=["a"])
        for page in range(17):
            ada("get", keys=[f"z/{page}/{n}" for n in range(250)])
        ada("put", key="a", value=1, if_unchanged=True)
        ada("put", 400, key="b", value=1, if_unchanged=True)
        ada("get", 404, key="b", at=None)
        ada("put", key="b", value=1, if_unchanged=True)
        ada("put", key="c", value=1, ttl=None)
        ada("put", key="c", value=2, if_unchanged=True)

    def test_concurrent_reads_of_one_member_are_all_answered(self):
        ada = Member(self)
        ada("put", key="k", value=1)
        pending = [self.begin("/v1/get?key=k", None, ada.headers) for _ in range(40)]
        self.assertEqual([one.getresponse().status for one in pending], [200] * 40)

    def test_claims_are_renewed_fence_writes_and_end_with_the_membership(self):
        ada, twin = Member(self, id="ada"), Member(self, id="ada")
        self.assertEqual(twin.agent, "ada~2")
        ada("claim", pattern="doc", ttl="4s")
        twin("claim", 504, pattern="doc", wait="5s")
        ada("put", key="doc", value="a")
        self.assertEqual(twin("put", 403, key="doc", value="b")["reason"], "claimed")
        granted = self.in_background(twin, "claim", pattern="doc", wait="30s")
        ada.leave()
        granted.result()
        self.assertTrue(ada("members/renew", 410)["member_gone"])
        self.assertEqual(Member(self, id="ada").agent, "ada")
        twin("claim_release", pattern="doc")
        twin("claim", pattern="log")
        twin("append", key="log", text="under the claim")
        twin("claim", pattern="~tree/notes/*")
        twin("node_create", tree="notes", node="tea")

    def test_a_member_expires_once_its_stream_is_gone(self):
        self.call("/v1/task_add", {"title": "t", "task_id": "t", "retries": 0})
        ada = Member(self, id="ada", ttl="4s").listen()
        ada("claim", pattern="doc")
        ada("task_claim")
        Member(self)("claim", 504, pattern="doc", wait="5s")
        ada.hang_up()
        self.until(lambda: not self.holders(), "the claims end")
        self.assertTrue(ada("get", 410, key="doc")["member_gone"])
        self.assertEqual(self.call("/v1/task_show?task_id=t")["state"], "dead")

    def test_a_stream_resumes_after_its_last_event(self):
        ada = Member(self).listen()
        ada("subscribe", pattern="plan/*")
        self.put("other")
        self.put("plan/a")
        while not (first := ada.wait_for("change"))["changes"]:
            pass
        self.assertEqual([change["key"] for change in first["changes"]], ["plan/a"])
        ada("presence_watch", watch="gate", space="yard", at=[0, 0], radius=5)
        Member(self)("presence_set", space="yard", entity="r1", position=[1, 1])
        replaced = ada.events
        ada.listen(first["id"])
        event = next_event(ada.events)
        self.assertEqual(int(event["id"]), int(first["id"]) + 1)
        while "r1" not in json.dumps(event):
            event = next_event(ada.events)
        while (event := next_event(replaced))["event"] != "error":
            pass
        self.assertEqual(event["code"], "conflict")
        self.call("/v1/members/events", None, {**ada.headers, "Last-Event-ID": "999"}, status=400)
        ada.leave()
        self.assertTrue(ada.wait_for("error")["member_gone"])

    def test_a_stream_says_when_it_cannot_resume(self):
        ada = Member(self).listen()
        ada("subscribe", pattern="big")
        for letter in "abc":
            self.put("big", letter * 300_000)
            ada.wait_for("change")
        self.assertEqual(next_event(ada.listen("0").events)["event"], "lagged")

    def test_a_lost_claim_is_reported(self):
        ada = Member(self).listen()
        token = ada("claim", pattern="doc")["token"]
        self.call("/v1/claim_release", {"pattern": "doc", "token": token})
        self.assertEqual(ada.wait_for("claim_lost")["token"], token)

    def test_a_claim_granted_after_its_client_has_left_is_released(self):
        ada, bob = Member(self), Member(self)
        bob("claim", pattern="doc")
        waiting = self.begin("/v1/claim", {"pattern": "doc", "wait": "5m"}, ada.headers)
        self.await_metrics({"http_waits": 1})
        ada("delta")
        waiting.close()
        self.await_metrics({"http_waits": 0})
        bob("claim_release", pattern="doc")
        bob("claim", pattern="doc", wait="20s")

    def test_deleting_the_swarm_ends_the_membership(self):
        ada = Member(self).listen()
        self.call("/v1/swarm_delete", {"force": True, "yes": True})
        self.assertTrue(ada.wait_for("error")["member_gone"])
        ada("list", 410)

    def test_rejoining_does_not_create_a_deleted_swarm_again(self):
        Member(self, lost_claims={})
        self.call("/v1/swarm_delete", {"force": True, "yes": True})
        refusal = self.call("/v1/members", {"lost_claims": {}}, status=410)
        self.assertIn("was deleted", refusal["text"])
        self.call("/v1/list", status=404)
        Member(self)
        Member(self, lost_claims={})

    def test_a_member_takes_the_place_of_one_whose_stream_has_closed(self):
        members = [Member(self, id="ada", ttl="1h").listen() for _ in range(3)]
        members[1]("claim", pattern="plan")
        for member in members[:2]:
            member.hang_up()
        self.await_metrics({"http_streams": 1})
        members[0]("members/renew")
        self.assertEqual([Member(self, id="ada").agent for _ in range(2)], ["ada~2", "ada~4"])
        members[1]("list", 410)
        self.until(lambda: not self.holders(), "its claim is released")

    def test_a_repeated_request_applies_once(self):
        ada, once = Member(self), {"Idempotency-Key": "one"}
        self.assertEqual(ada("incr", headers=once, key="n"), ada("incr", headers=once, key="n"))
        ada("incr", 422, headers=once, key="m")
        self.assertEqual(ada("get", key="n")["value"], 1)

    def test_bad_requests_are_refused(self):
        for body in ({"ttl": "1ms"}, {"ttl": "2h"}, {"id": "~x"}, {"id": "a b"}, {"what": 1}, "[",
                     {"observer": True, "answers_state_requests": True}):
            self.call("/v1/members", body, status=400)
        self.call("/v1/members", status=405)
        self.call("/v1/members/renew", {}, status=400)
        self.call("/v1/list", headers={"Waggle-Member": "guess"}, status=410)
        observer = Member(self, observer=True)
        observer("list?swarm=other", 400)
        observer("put", 403, key="k", value=1)
        self.assertNotIn("--role", observer("append", 403, key="k", text="x")["text"])
        observer("sync", 403, keys=["k"])
        self.assertIn("/v1/members", self.call("/v1/vote", {}, status=400)["text"])
        self.assertEqual(observer("list")["records"], [])

    def test_an_id_that_another_agent_uses_gives_an_instance(self):
        self.attached_agent("ada")
        self.assertEqual(Member(self, id="ada").agent, "ada~2")

    def test_an_exact_id_is_given_or_refused(self):
        self.assertEqual(Member(self, id="ada~3").agent, "ada~3")
        self.assertEqual(Member(self, id="ada", exact_id=True).agent, "ada")
        self.attached_agent("bob~2")
        for body in {"id": "ada~3"}, {"id": "ada", "exact_id": True}, {"id": "bob~2"}:
            self.assertIn("id_in_use", self.call("/v1/members", body, status=503)["text"])

    def test_if_mine_works_outside_the_subscriptions(self):
        ada = Member(self)
        seq = ada("put", key="k", value={"a": 1})["seq"]
        ada("get", key="k")
        ada("patch", key="k", patch={"b": 2}, if_mine=seq)
        self.assertEqual(ada("get", key="k")["value"], {"a": 1, "b": 2})
        seq = ada("put", key="k", value={"a": 2})["seq"]
        self.put("k", {"a": 3})
        ada("get", key="k")
        ada("patch", 409, key="k", patch={"b": 2}, if_mine=seq)

    def test_the_log_cannot_be_filtered_by_an_instance(self):
        for operation in "log", "revert":
            refusal = self.call("/v1/" + operation, {"by": "ada~2", "since": 0}, status=400)
            self.assertIn("use 'ada'", refusal["text"])

    def test_members_need_no_threads_or_descriptors(self):
        def count(what):
            return len(os.listdir(f"/proc/{self.server.process.pid}/{what}"))
        Member(self)("list")
        before = count("task"), count("fd")
        for _ in range(50):
            Member(self)("list")
        self.assertEqual(self.metrics()["http_members"], 51)
        self.assertLess(count("task"), before[0] + 20)
        self.assertLess(count("fd"), before[1] + 20)
        self.server.process.terminate()
        self.assertEqual(self.server.wait(), 0)


class WithTokens(MemberCase):
    def setUp(self):
        super().setUp()
        self.guest, self.second, self.boss = (
            self.out("token", "new", name, "--tokens", "tokens").strip()
            for name in ("guest", "guest", "boss"))
        self.issue_keys("guest")
        self.rules = self.directory / "rules.toml"
        self.rules.write_text(RULES)
        self.rules.chmod(0o600)
        self.serve_http("--memory", "--http-tokens", "tokens", "--key", "hive.key",
                        "--authorized-keys", "authorized_keys", "--access-rules", self.rules)
        self.token = self.boss
        self.put("secret")
        self.token = self.guest

    def test_a_member_has_the_name_and_the_rights_of_its_token(self):
        self.call("/v1/members", {"id": "boss"}, status=403)
        self.call("/v1/members", {"id": "boss~2"}, status=403)
        self.assertEqual(Member(self, id="guest~5").agent, "guest~5")
        first, second = Member(self, id="guest"), Member(self).listen()
        self.assertEqual((first.agent, second.agent), ("guest", "guest~2"))
        second("put", 403, key="secret", value=1)
        second("claim", 403, pattern="secret")
        self.assertEqual(second("list")["records"], [])
        second("subscribe", pattern="*")
        second("put", key="open/a", value=1)
        while not (event := second.wait_for("change"))["changes"]:
            pass
        self.assertEqual([change["key"] for change in event["changes"]], ["open/a"])
        for token in self.second, self.boss:
            first("members/renew", 403, {"Authorization": f"Bearer {token}"})

    def test_a_member_does_not_replace_an_agent_with_a_key(self):
        agent = self.attached_agent("guest", "--key", "guest.key",
                                    "--coordinator-key", "hive.key.pub")
        self.assertEqual(Member(self).agent, "guest~2")
        self.assertEqual(agent.ask(id=1, op="status")["link"], "attached")

    def test_new_rules_apply_to_a_member_which_keeps_its_claims(self):
        guest = Member(self).listen()
        guest("claim", pattern="open/a")
        self.rules.write_text(RULES.replace('["open/*"]', '["open/*", "secret"]'))
        self.reload()
        guest.wait_for("caught_up")
        guest("put", key="secret", value=1)
        guest("claim_renew", pattern="open/a")

    def test_revoking_the_token_ends_the_membership(self):
        idle, listening = Member(self, ttl="1h"), Member(self).listen()
        idle("claim", pattern="open/a", ttl="10m")
        self.out("token", "revoke", "guest", "--tokens", "tokens")
        self.reload()
        self.assertIn("revoked", listening.wait_for("error")["text"])
        idle("members/renew", 401)
        self.token = self.boss
        self.until(lambda: not self.holders(), "the claim ends")


if __name__ == "__main__":
    program.main()
