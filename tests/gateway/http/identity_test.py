"""Whoever acts has the same name and rights on every front end."""

from concurrent.futures import ThreadPoolExecutor

import program
from http_case import HttpCase

RULES = """
[[rule]]
agents = ["*"]
allow = ["read", "write", "claim", "propose", "sync"]
[[rule]]
agents = ["ada"]
keys = ["~vote/*/ada"]
allow = ["vote"]
[[rule]]
agents = ["root"]
allow = ["administer"]
"""
GROUP_RULES = """
[[rule]]
agents = ["ada", "bob"]
allow = ["read"]
[[rule]]
agents = ["ada"]
allow = ["write"]
keys = ["~task/group/mail"]
[[rule]]
agents = ["bob"]
allow = ["write"]
keys = ["~task/mail*"]
"""
LONG = "n" * 64


class Identity(HttpCase):
    def setUp(self):
        super().setUp()
        self.tokens = {name: self.out("token", "new", name, "--tokens", "tokens").strip()
                       for name in ("ada", "bob", "root", LONG)}

    def start_server(self, *arguments, **options):
        self.serve_http("--http-tokens", "tokens", *arguments, **options)

    def start_with_keys(self, *arguments, **options):
        self.issue_keys("ada", "bob")
        self.start_server("--key", "hive.key", *arguments, **options)

    def key(self, name):
        return "--key", f"{name}.key", "--coordinator-key", "hive.key.pub"

    def by(self, name, operation, status=200, **arguments):
        return self.call("/v1/" + operation, arguments, status=status,
                         headers={"Authorization": "Bearer " + self.tokens[name]})

    def test_a_token_and_a_key_appear_under_their_agents_name(self):
        self.start_with_keys("--memory")
        self.by("ada", "put", key="m", value="a")
        self.out("state", "put", "k", "b", *self.key("bob"))
        self.assertEqual([one["writer"] for one in self.by("ada", "list")["records"]],
                         ["bob", "ada"])
        self.by("ada", "task_add", task_id="t", title="t")
        self.out("task", "claim", *self.key("bob"))
        task = self.by("ada", "task_show", task_id="t")
        self.assertEqual((task["by"], task["holder"]), ("ada", "bob"))
        self.assertIn("bob (", self.out("claim", "ls", *self.key("ada")))
        self.by("bob", "task_done", task_id="t", token=task["token"])
        self.assertEqual(self.by("ada", "task_show", task_id="t")["ended_by"], "bob")

    def test_only_the_owner_cancels_or_releases(self):
        self.start_with_keys("--memory")
        for owner in "ada", LONG:
            self.by(owner, "task_add", task_id=owner, title="t")
            self.by(owner, "propose", proposal_id=owner, title="t", electorate=["x"])
            token = self.by(owner, "claim", pattern="c")["token"]
            self.by(owner, "presence_set", space="s", entity="e", position=[0, 0])
            for name, status in ("bob", 403), (owner, 200):
                self.by(name, "task_cancel", status, task_id=owner)
                self.by(name, "cancel", status, proposal_id=owner)
                self.by(name, "claim_release", status, pattern="c", token=token)
                self.by(name, "presence_remove", status, space="s", entity="e")

    def test_only_the_holder_reports_on_a_task(self):
        self.start_with_keys("--memory")
        self.by("bob", "task_add", task_id="t", title="t")
        token = self.by("ada", "task_claim")["token"]
        for report in "task_done", "task_fail":
            self.by("bob", report, 403, task_id="t", token=token)
        self.expect(7, "task", "done", "t", "--token", str(token), *self.key("bob"))
        self.out("task", "done", "t", "--token", str(token), *self.key("ada"))

    def test_an_agent_its_instance_its_commands_and_its_token_are_one_owner(self):
        self.start_with_keys("--memory")
        instance = self.attached_agent("ada~2", *self.key("ada"))
        for name in "a", "b":
            instance.send({"op": "task_add", "task_id": name, "title": "t", "id": name})
            instance.wait_for("settled", id=name, ok=True)
        self.by("ada", "task_cancel", task_id="a")
        self.expect(7, "task", "cancel", "b", *self.key("bob"))
        self.out("task", "cancel", "b", *self.key("ada"))
        self.by("ada", "task_add", task_id="c", title="t")
        self.by("ada", "presence_set", space="s", entity="e", position=[0, 0])
        instance.send({"op": "task_cancel", "task_id": "c", "id": "c"},
                      {"op": "put", "key": "signed", "value": 1, "id": "put"})
        instance.wait_for("settled", id="c", ok=True)
        instance.wait_for("settled", id="put", ok=True)
        self.assertTrue(instance.ask(op="presence_remove", space="s", entity="e", id="e")["ok"])
        self.out("audit", "verify", "signed", "--strict", "--authorized-keys", "authorized_keys",
                 *self.key("bob"))

    def test_an_administrator_overrides_the_owner(self):
        (self.directory / "rules").write_text(RULES)
        self.start_server("--memory", "--access-rules", "rules")
        self.by("ada", "task_add", task_id="t", title="t")
        token = self.by("ada", "claim", pattern="c")["token"]
        for name, status in ("bob", 403), ("root", 200):
            self.by(name, "task_cancel", status, task_id="t")
            self.by(name, "claim_release", status, pattern="c", token=token)

    def test_pausing_and_resuming_need_permission_to_write_the_groups_key(self):
        (self.directory / "rules").write_text(GROUP_RULES)
        self.start_server("--memory", "--access-rules", "rules")
        self.by("ada", "task_pause", 403, group="other")
        for operation, paused in ("task_pause", ["mail"]), ("task_resume", []):
            self.by("bob", operation, 403, group="mail")
            self.by("ada", operation, group="mail")
            groups = self.by("bob", "task_groups")["groups"]
            self.assertEqual([one["group"] for one in groups], paused)
        task = {"title": "t", "task_id": "mail-1", "group": "mail"}
        self.assertIn("~task/group/mail", str(self.by("bob", "task_add", 403, rate="1/d", **task)))
        self.by("bob", "task_add", **task)

    def test_requests_with_one_token_exclude_each_other(self):
        self.start_server("--memory")
        self.token = self.tokens["ada"]
        with ThreadPoolExecutor(4) as pool:
            statuses = pool.map(lambda _: self.fetch("/v1/claim", {"pattern": "c"}).status, "1234")
        self.assertEqual(sorted(statuses), [200, 409, 409, 409])

    def test_the_key_quota_is_the_agents(self):
        self.start_server("--memory", config="[limits]\nkeys = 1\n")
        self.by("ada", "put", key="a", value=1)
        self.assertIn("agent 'ada'", self.by("ada", "put", 400, key="b", value=1)["text"])
        self.by("bob", "put", key="b", value=1)
        instance = self.attached_agent("ada~2")
        instance.send({"op": "put", "key": "c", "value": 1})
        instance.wait_for("settled", reason="too_many")

    def test_an_agents_direct_calls_carry_its_name(self):
        self.start_server()
        records = [{"key": "k", "value": 1}]
        self.assertTrue(self.attached_agent("cy").ask(op="import", records=records, id=1)["ok"])
        self.out("state", "put", "other", "1")
        self.assertEqual([one["writer"] for one in self.by("ada", "log")["operations"]],
                         ["cy", "~client"])
        self.assertEqual(self.by("ada", "get", key="k")["writer"], "cy")

    def test_instances_share_one_vote(self):
        (self.directory / "rules").write_text(RULES)
        self.start_with_keys("--memory", "--access-rules", "rules")
        agents = [self.attached_agent(name, *self.key(name[:3]))
                  for name in ("ada", "ada~2", "bob")]
        self.by("bob", "propose", proposal_id="all", title="t")
        self.by("bob", "propose", proposal_id="named", title="t", electorate=["ada", "ada~2"])
        for proposal in "all", "named":
            for agent in reversed(agents[:2]):
                agent.send({"op": "vote", "proposal_id": proposal, "vote": "for", "id": proposal})
                agent.wait_for("settled", id=proposal, ok=True)
            shown = self.by("bob", "proposal_show", proposal_id=proposal)
            self.assertEqual((shown["state"], shown["votes"]), ("open", {"ada": "for"}))
        self.assertEqual(set(self.by("bob", "proposal_show", proposal_id="all")["electorate"]),
                         {"ada", "bob"})

    def test_an_electorate_of_instances_gives_their_key_one_vote(self):
        self.start_with_keys("--memory")
        self.by("bob", "propose", proposal_id="p", title="t", electorate=["ada~2", "ada~3", "bob"])
        for name in "ada~2", "ada~3":
            agent = self.attached_agent(name, *self.key("ada"))
            agent.send({"op": "vote", "proposal_id": "p", "vote": "for", "id": 1})
            agent.wait_for("settled", id=1, ok=True)
        shown = self.by("bob", "proposal_show", proposal_id="p")
        self.assertEqual((shown["state"], shown["votes"]), ("open", {"ada~2": "for"}))

    def test_instances_count_once_in_a_round(self):
        self.start_with_keys("--memory", config='[[policy]]\nprefix = "q"\nstrategy = "quorum"\n')
        agents = {name: self.attached_agent(name, *self.key(name[:3]))
                  for name in ("ada", "ada~2", "ada~3", "bob")}

        def offer(value, *names):
            for name in names:
                agents[name].send({"op": "offer", "key": "q", "value": value, "id": value})
                agents[name].wait_for("offered", id=value)

        offer("alone", "ada", "ada~2", "ada~3")
        self.token = self.tokens["bob"]
        self.fetch("/v1/sync", {"keys": ["q"]})
        self.by("bob", "get", 404, key="q")
        offer("agreed", "ada~3", "bob")
        for name in "ada", "ada~2":
            agents[name].ask(op="withdraw", key="q", id="withdraw")
        self.by("bob", "sync", keys=["q"])
        self.assertEqual(self.by("bob", "get", key="q")["value"], "agreed")

    def test_no_key_or_token_is_issued_to_an_instance(self):
        self.out("keys", "new", "k")
        self.expect(1, "keys", "authorize", "k.pub", "--id", "ada~2", "--authorized-keys", "keys")
        self.expect(1, "token", "new", "ada~2", "--tokens", "tokens")
        file = self.directory / "tokens"  # as an earlier version could have written it
        file.write_text(file.read_text().replace(" bob", " ada~2"))
        self.start_server("--memory")
        self.by("ada", "task_add", task_id="t", title="t")
        self.by("bob", "task_cancel", 403, task_id="t")
        self.call("/v1/members", {}, {"Authorization": "Bearer " + self.tokens["bob"]}, status=403)

    def test_a_revoked_tokens_claims_end(self):
        self.start_server()
        for name in "ada", "bob", "root":
            self.by(name, "claim", pattern=name, ttl="1h")

        def held():
            return [one["pattern"] for one in self.by("root", "claim_list")["claims"]]

        self.out("token", "revoke", "ada", "--tokens", "tokens")
        self.reload()
        self.until(lambda: held() == ["bob", "root"], "the end of ada's claim")
        self.server.end()
        self.out("token", "revoke", "bob", "--tokens", "tokens")
        self.start_server()
        self.until(lambda: held() == ["root"], "the end of bob's claim")

    def test_the_list_marks_tokens_that_were_revoked_with_a_key(self):
        self.issue_keys("ada")
        keys = ("--authorized-keys", "authorized_keys")
        self.out("keys", "revoke", "--id", "ada", *keys)
        tokens = self.json("token", "ls", "--tokens", "tokens", *keys)
        self.assertEqual([one["agent"] for one in tokens["tokens"] if one["revoked"]], ["ada"])


if __name__ == "__main__":
    program.main()
