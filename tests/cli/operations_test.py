"""Runs the example of every row of the operation table, and checks the replies' schemas."""

import shlex

import program
from reply_case import ReplyCase

POLICY = '[[policy]]\nprefix = "manual/"\nstrategy = "manual"\n'
# They read the log, or name a real-time conflict, whose ids start at 1 only in a new store.
NEEDS_STORE = ("log", "diff", "restore", "revert", "key_history", "agent_history",
               "realtime_resolve")
SWARMS_PER_SERVER = 50
STATE = [
    {"op": "put", "key": "plan", "value": {"go": "south"}},
    {"op": "put", "key": "job/1", "value": "x"},
    {"op": "incr", "key": "errors", "type": "resettable-counter"},
    {"op": "incr", "key": "fuel", "amount": 9, "type": "bounded-counter"},
    {"op": "reserve", "key": "fuel", "amount": 4},
    {"op": "add", "key": "tags", "elements": ["red"]},
    {"op": "setfield", "key": "ada", "field": "mood", "value": "calm"},
    {"op": "append", "key": "song", "text": "hum"},
    {"op": "node_create", "tree": "notes", "node": "inbox"},
    {"op": "node_create", "tree": "notes", "node": "milk", "embedding": [1, 0, 0]},
    {"op": "task_add", "task_id": "fetch", "title": "fetch"},
]
CLAIM = [{"op": "claim", "pattern": "leader"}]
TASK = [{"op": "task_claim", "of": "fetch"}]
PROPOSAL = [{"op": "propose", "proposal_id": "move", "title": "move", "open_for": "1h",
             "electorate": ["tester", "ada", "scout"]}]
PROFILE = [{"op": "agent_describe", "agent": "ada", "role": "reviewer"}]
MESSAGE = [{"op": "message_send", "to": "tester", "message_id": "m1", "body": "hello"}]
# What an example needs besides STATE. The last reply gives the fencing token.
SETUP = {
    "claim_renew": CLAIM, "claim_release": CLAIM, "claim_handover": CLAIM,
    **{f"schedule_{verb}": [{"op": "schedule_add", "name": "nightly", "task": "t", "every": "1d"}]
       for verb in ("remove", "pause", "resume", "run")},
    "task_done": TASK, "task_fail": TASK,
    **{f"task_{verb}": [{"op": "task_add", "task_id": "plan", "title": "plan"},
                        {"op": "task_claim", "of": "plan"}]
       for verb in ("spawn", "charge")},
    **{f"task_{verb}": [{"op": "task_add", "task_id": "plan", "title": "plan"}]
       for verb in ("budget", "tree", "set_step")},
    "task_retry": [{"op": "task_add", "task_id": "upload", "title": "upload"},
                   {"op": "task_claim", "of": "upload"},
                   {"op": "task_fail", "task_id": "upload", "retry": False}],
    "task_retry_all": [{"op": "task_add", "task_id": "upload", "title": "upload"},
                       {"op": "task_claim", "of": "upload"},
                       {"op": "task_fail", "task_id": "upload", "retry": False}],
    "task_wait": [{"op": "task_add", "task_id": "upload", "title": "upload"},
                  {"op": "task_claim", "of": "upload"},
                  {"op": "task_done", "task_id": "upload", "result": 42}],
    "message_send": [{"op": "agent_describe", "agent": "scout", "role": "scout"}],
    "message_receive": MESSAGE, "inbox": MESSAGE + PROPOSAL,
    "message_ack": MESSAGE + [{**MESSAGE[0], "to": name, "agent": name}
                              for name in ("scout", "~client")],
    "agent_forget": PROFILE, "agent_list": PROFILE + [{"op": "agent_describe", "status": "idle"}],
    "vote": PROPOSAL, "proposal_show": PROPOSAL, "cancel": PROPOSAL,
    "unsubscribe": [{"op": "subscribe", "pattern": "plan/*"}],
    "round_show": [{"op": "sync", "keys": ["plan"]}],
    "reclaim": [{"op": "handover", "key": "fuel", "amount": 2, "to": "scout"}],
    "withdraw": [{"op": "offer", "key": "route", "value": 1}],
    "realtime_remove": [{"op": "realtime_set", "category": "position", "key": "ada", "value": 1}],
    "realtime_view": [{"op": "realtime_watch", "category": "position"}],
    "realtime_unwatch": [{"op": "realtime_watch", "category": "position"}],
    "presence_trail": [{"op": "presence_set", "space": "yard", "entity": "cart",
                        "position": [3, 4], "trail": "10m"}],
    "presence_unwatch": [{"op": "presence_watch", "watch": "gate", "space": "yard"}],
    "presence_release": [{"op": "presence_claim", "space": "yard", "box": [0, 0, 10, 10]}],
}


class Operations(ReplyCase):
    def setUp(self):
        super().setUp()
        self.rows = self.lines.table["operations"]
        self.assertGreater(len(self.rows), 50)

    def fill(self, name, agent, start_scout):
        """Creates what an example needs. Returns the fencing token, if there is one."""
        if "handover" in name or name.startswith(("conflict", "receipt")):
            scout = start_scout()
        if name.startswith(("conflict", "receipt")):
            key = "manual/k" if name.startswith("conflict") else "route"
            for value, member in enumerate((agent, scout)):
                member.ask({"op": "offer", "key": key, "value": value})
            agent.run({"op": "sync", "keys": [key]})
        if name == "realtime_resolve":
            agent.run({"op": "realtime_set", "category": "position", "key": "ada", "value": 1,
                       "expected_version": 9, "strategy": "manual"})
        return [agent.ask(call) for call in STATE + SETUP.get(name, [])][-1].get("token")

    def prepare(self, name):
        """Starts a fresh swarm. Returns its agent and the fencing token, if there is one."""
        self.serve(*([] if name in NEEDS_STORE else ["--memory"]), config=POLICY)
        partial = ("--subscribe", "plan/*", "--subscribe", "*") if "subscri" in name else ()
        agent = self.lines_agent("tester", "staging", *partial)
        return agent, self.fill(name, agent, lambda: self.lines_agent("scout", "staging"))

    def restart(self):
        self.doCleanups()
        super().setUp()

    def run_example(self, caller, row, **more):
        call = {**row["example"], **more}
        if row["name"] == "realtime_input":  # only a C++ program can be its authority
            self.assertIn("has no authority", caller.run(call)[1]["text"])
        elif row["name"] in ("refused_dismiss", "refused_keep"):  # see refused_work_test.py
            self.assertIn("no such refused write", caller.run(call)[1]["text"])
        elif row["name"] == "resend_lost":  # see lost_writes_test.py
            self.assertIn("has no recorded restore", caller.run(call)[1]["text"])
        else:
            caller.ask(call)

    def test_every_reply_and_field_is_described(self):
        for row in self.rows:
            self.assertIn("reply", row, "describe the reply in ops/table/replies/")
        for name, schema in self.lines.table["types"].items():
            for part in (schema, *schema.get("properties", {}).values()):
                self.assertTrue(part["description"], name)

    @program.long_tier
    def test_every_example_runs_on_an_agent(self):
        for row in self.rows:
            with self.subTest(row["name"]):
                self.run_example(self.prepare(row["name"])[0], row)
            self.restart()

    def run_over_http(self, row, as_member, swarm):
        """A read runs as both kinds of caller, because it leaves the swarm as it is."""
        name = row["name"]
        member, client = self.member("tester", swarm), self.client(swarm)
        token = self.fill(name, member, lambda: self.member("scout", swarm))
        more = {"token": token} if token else {}
        callers = [member] if as_member else [client]
        if name == "cancel":  # only the proposer can cancel
            more = {"proposal_id": "own"}
            callers[0].ask({**PROPOSAL[0], **more})
        if row["effect"] == "read" and not as_member:
            callers.append(member)
        for caller in callers:
            self.run_example(caller, row, **more)

    def test_every_example_runs_over_http(self):
        writes = {row["reply"]: row for row in self.rows
                  if row["effect"] != "read" and not row["needs_agent"]}
        runs = [(row, row["needs_agent"]) for row in self.rows]
        runs += [(row, True) for row in writes.values()]
        for store in ([], ["--memory"]):
            chosen = [run for run in runs if (run[0]["name"] in NEEDS_STORE) != bool(store)]
            for number, (row, as_member) in enumerate(chosen):
                if number % SWARMS_PER_SERVER == 0:
                    self.restart()
                    self.serve_http(*store, config=POLICY)
                with self.subTest(row["name"], as_member=as_member):
                    self.run_over_http(row, as_member, f"s{number}")

    def test_every_example_runs_on_the_command_line(self):
        for row in filter(lambda row: "command" in row, self.rows):
            with self.subTest(row["name"]):
                if row["name"] == "cancel":  # a command cannot cancel an agent's proposal
                    _, token = self.prepare("propose")
                    self.out("propose", "move", "--id", "move", "--for", "1h", "--swarm", "staging")
                else:
                    _, token = self.prepare(row["name"])
                example = row["cli_example"].replace("--token 7", f"--token {token}")
                code = {"realtime_input": 5, "resend_lost": 1}.get(row["name"], 0)
                self.expect(code, *shlex.split(f"{row['command']} {example} --swarm staging"))
            self.restart()

    def test_names_are_unique_and_schemas_describe_the_examples(self):
        self.assertEqual(len({row["name"] for row in self.rows}), len(self.rows))
        for row in self.rows:
            given, schema = set(row["example"]) - {"op"}, row["schema"]
            self.assertLessEqual(set(schema["required"]), given, row["name"])
            self.assertLessEqual(given, set(schema["properties"]), row["name"])
            self.assertFalse({"op", "id"} & set(schema["properties"]), row["name"])

    def test_a_coordinator_query_sees_earlier_writes_of_the_agent(self):
        self.serve("--memory")
        agent = self.agent("ada")
        agent.send(*({"op": "task_add", "title": "t"} for _ in range(20)))
        self.assertEqual(len(agent.ask(id=1, op="task_list")["result"]["tasks"]), 20)

    def test_a_write_after_a_bulk_deletion_survives_it(self):
        self.serve("--memory")
        agent = self.agent("ada")
        agent.send({"op": "put", "key": "job/old", "value": 1},
                   {"op": "delete_prefix", "prefix": "job/"},
                   {"op": "put", "key": "job/new", "value": 2})
        agent.close_input()
        self.assertEqual(agent.wait(), 0)
        self.assertEqual(self.out("state", "ls"), "job/new\n")

    def test_clearing_needs_confirmation_and_a_member(self):
        self.serve("--memory")
        self.out("state", "put", "k", "v")
        observer = self.agent("eve", "--role", "observer")
        member = self.agent("ada")
        for name in ("clear", "swarm_delete"):
            self.assertEqual(observer.ask(id=name, op=name, yes=True)["code"], "denied")
            self.assertEqual(member.ask(id=name, op=name)["code"], "rejected")
        self.assertEqual(self.out("state", "get", "k"), "v")


if __name__ == "__main__":
    program.main()
