"""Writes that commit only while other keys have given versions."""

import program

RULES = """
[[rule]]
agents = ["*"]
keys = ["open/*"]
allow = ["read", "write"]

[[rule]]
agents = ["*"]
keys = ["secret/*"]
allow = ["write"]
"""


class Dependencies(program.Case):
    def put(self, key, value, *more):
        return int(self.out("state", "put", key, value, *more))

    def settled(self, agent, **call):
        agent.send({**call, "id": "call"})
        return agent.wait_for("settled", id="call")

    def test_every_kind_of_write_is_checked(self):
        self.serve()
        old = self.put("a=b", "clear")
        new = self.put("a=b", "blocked")
        for write in (["put", "k1", "x"], ["patch", "k2", '{"a":1}'], ["incr", "k3"],
                      ["add", "k4", "x"], ["append", "k5", "x"], ["setfield", "k6", "f", "x"],
                      ["rm", "k1"], ["rm", "k2", "--purge"]):
            with self.subTest(write):
                head = self.json("status")["swarms"][0]["revision"]
                refused = self.json("state", *write, "--depends-on", f"a=b={old}", code=4)
                self.assertEqual(refused["conflict"], "dependency_changed")
                self.assertEqual((refused["committed"]["key"], refused["committed"]["version"]),
                                 ("a=b", new))
                self.assertEqual(self.json("status")["swarms"][0]["revision"], head)
                self.assertTrue(self.json("state", *write, "--depends-on", f"a=b={new}")["changed"])

    def propose(self, name, dependency, code=0):
        return self.json("propose", "go", "--id", name, "--electorate", "ada", "--for", "10m",
                         "--write", f"open/{name}=north", "--depends-on", dependency, code=code)

    def test_a_proposal_is_checked_when_it_opens_and_when_it_is_approved(self):
        coordinator = self.serve()
        version = self.put("map", "clear")
        self.assertEqual(self.propose("stale", "map=0", code=4)["conflict"], "dependency_changed")
        self.expect(3, "proposal", "show", "stale")
        for name in "early", "late":
            self.propose(name, f"map={version}")
        coordinator.end()
        self.serve()
        self.assertIn(f'depends_on: {{"map":{version}}}', self.out("proposal", "show", "late"))
        self.out("vote", "early", "for", "--id", "ada")
        self.put("map", "blocked")
        self.assertIn("'map', which has changed", self.waggle("why", "--min-age", "0s").stdout)
        self.out("vote", "late", "for", "--id", "ada")
        self.assertRegex(self.out("proposal", "ls", "--all"), "late +approved, not applied")
        self.assertEqual(self.out("state", "get", "open/early").strip(), "north")
        self.expect(3, "state", "get", "open/late")
        self.assertIn("'map', which changed", self.out("proposal", "show", "late"))

    def test_a_proposer_must_be_able_to_read_a_dependency(self):
        (self.directory / "rules.toml").write_text(
            RULES + '[[rule]]\nagents = ["*"]\nkeys = ["~proposal/*"]\nallow = ["propose"]\n')
        self.serve("--access-rules", "rules.toml")
        self.assertIn("secret/a", self.propose("p", "secret/a=0", code=7)["text"])
        self.propose("p", "open/a=0")

    def test_zero_means_absent_or_deleted(self):
        self.serve()
        self.put("route", "a", "--depends-on", "alarm=0")
        self.put("alarm", "on")
        self.assertIn("'alarm' being absent, but it is at version 2",
                      self.expect(4, "state", "put", "route", "b",
                                  "--depends-on", "alarm=0").stderr)
        self.out("state", "rm", "alarm")
        self.assertIn("but it is absent",
                      self.expect(4, "state", "put", "route", "b",
                                  "--depends-on", "alarm=2").stderr)
        self.put("route", "c", "--depends-on", "alarm=0")

    def test_a_group_and_its_entries_have_dependencies(self):
        self.serve()
        version = self.put("map", "clear")
        agent = self.attached_agent("scout", "--subscribe", "route/*")
        for outer, inner, code in ((version, 0, "committed"), (version + 9, 0, "conflict"),
                                   (version, 1, "conflict")):
            entries = [{"op": "incr", "key": "route/n"},
                       {"op": "put", "key": "route/a", "value": 1, "depends_on": {"alarm": inner}}]
            reply = self.settled(agent, op="group", entries=entries, depends_on={"map": outer})
            self.assertEqual(reply["code"], code)
        self.assertEqual(self.out("state", "get", "route/n").strip(), "1")

    def test_a_queued_write_keeps_them_across_a_restart_and_stays_out_of_the_view(self):
        self.serve()
        version = self.put("map", "clear")
        self.expect(0, "agent", "run", "--id", "scout", "--data", "scout", input='{"op":"delta"}\n')
        offline = self.start("agent", "run", "--id", "scout", "--data", "scout",
                             "--coordinator", "ipc://nobody")
        offline.send({"op": "put", "key": "route", "value": 1, "depends_on": {"map": version}})
        offline.wait_for("queued")
        self.assertFalse(offline.ask(id="read", op="get", key="route")["exists"])
        offline.end()
        self.put("map", "blocked")
        agent = self.agent("scout", "--data", "scout")
        refusal = agent.wait_for("settled")
        self.assertEqual((refusal["conflict"], refusal["committed"]["key"]),
                         ("dependency_changed", "map"))
        self.assertEqual(refusal["returned"]["value"], {"route": 1})
        self.expect(3, "state", "get", "route")

    def test_a_plain_write_is_handed_back_when_a_sealed_dependency_changed(self):
        self.out("keys", "group", "team", "--for", "secret")
        self.serve()
        self.put("secret", "nest", "--group-key", "team")
        reply = self.settled(self.attached_agent("scout", "--group-key", "team"), op="put",
                             key="route", value=1, depends_on={"secret": 0})
        self.assertEqual(reply["committed"]["value"], "nest")
        self.assertEqual(reply["returned"]["value"], {"route": 1})

    def test_a_sealed_write_is_handed_back_opened(self):
        self.out("keys", "group", "team", "--for", "secret")
        self.serve()
        self.put("alarm", "on")
        agent = self.attached_agent("scout", "--group-key", "team")
        put = {"op": "put", "key": "secret", "value": "nest", "depends_on": {"alarm": 0}}
        for write in put, {"op": "group", "entries": [{"op": "incr", "key": "n"}, put]}:
            reply = self.settled(agent, **write)
            self.assertEqual((reply["code"], reply["returned_key"], reply["returned"]["value"]),
                             ("conflict", "secret", "nest"))

    def test_a_write_is_handed_back_instead_of_parked(self):
        self.serve(config='[[policy]]\nprefix = "doc"\nstrategy = "manual"\n')
        self.put("doc", "first")
        agent = self.attached_agent("editor")
        agent.ask(id="read", op="get", key="doc")
        self.put("doc", "theirs")
        reply = self.settled(agent, op="put", key="doc", value="mine", depends_on={"lock": 0})
        self.assertEqual((reply["code"], reply["returned"]["value"]), ("conflict", "mine"))
        self.assertEqual(self.json("conflict", "ls")["conflicts"], [])

    def test_a_dependency_of_any_entry_keeps_a_second_creation_of_a_node_from_being_parked(self):
        self.serve()
        self.out("tree", "create", "t", "n", "--content", "theirs")
        place = self.out("state", "get", "~tree/t/place/n")
        reply = self.settled(self.attached_agent("editor"), op="group", entries=[
            {"op": "put", "key": "~tree/t/text/n", "value": "mine"},
            {"op": "put", "key": "~tree/t/place/n", "value": place, "depends_on": {"lock": 0}}])
        self.assertEqual(reply["code"], "conflict")
        self.assertEqual(reply["returned"]["value"], "mine")
        self.assertEqual(self.json("conflict", "ls")["conflicts"], [])

    def test_an_unreadable_key_reveals_nothing(self):
        (self.directory / "rules.toml").write_text(RULES)
        self.serve("--access-rules", self.directory / "rules.toml")
        version = self.put("secret/a", "x")
        replies = [self.json("state", "put", "open/a", "x", "--depends-on", f"secret/a={guess}",
                             code=7) for guess in (0, version)]
        self.assertEqual(replies[0], replies[1])

    def test_what_cannot_be_checked_is_refused(self):
        self.serve(config='[[policy]]\nprefix = "live/"\nclass = "ephemeral"\n')
        many = [f"--depends-on=k{number}=0" for number in range(257)]
        for arguments, cause in (
                (["put", "a", "x", "--depends-on", "live/a=0"], "ephemeral keys have no revision"),
                (["put", "a", "x", "--depends-on", "~claim/a=0"], "reserved key"),
                (["put", "a", "x", "--depends-on", "b=-1"], "the version of 'b'"),
                (["put", "a", "x", "--depends-on", "b=1.5"], "the version of 'b'"),
                (["put", "a", "x", "--depends-on", "b=1,c=0"], "repeat the flag"),
                (["put", "a", "x", "--depends-on", "b/*=0"], "the pattern 'b/*'"),
                (["put", "a", "x", *many], "at most 256 dependencies"),
                (["put", "live/a", "x", "--ephemeral", "--depends-on", "b=0"], "ephemeral"),
                (["rm", "a", "--prefix", "--depends-on", "b=0"], "depends")):
            with self.subTest(cause):
                done = self.waggle("state", *arguments)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(cause, done.stderr)
        self.assertEqual(self.json("status")["swarms"][0]["revision"], 0)


if __name__ == "__main__":
    program.main()
