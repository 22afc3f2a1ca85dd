"""Values that agents seal with a group key, and that the coordinator orders without reading them."""

import json

import program

PLAIN = "under the old oak"
RULE = '[[policy]]\nprefix = "secret/"\nsealed = true\n'


class Sealed(program.Case):
    def group(self, name, *patterns):
        chosen = [word for pattern in patterns or ["secret/*"] for word in ("--for", pattern)]
        return self.out("keys", "group", name, *chosen, coordinator=False).strip()

    def holding(self, text):
        """Files below the test's directory that have it."""
        return [str(file) for file in self.directory.rglob("*")
                if file.is_file() and text.encode() in file.read_bytes()]

    def test_a_key_for_everything_refuses_what_cannot_be_sealed(self):
        self.group("team", "*")
        self.serve()
        member = ("--group-key", "team")
        ada = self.attached_agent("ada", *member)
        self.out("task", "add", "public", "--id", "job")
        for command in (("tree", "create", "notes", "nest", "--content", PLAIN),
                        ("message", "send", "ada", PLAIN), ("task", "add", PLAIN),
                        ("propose", PLAIN), ("task", "claim"),
                        ("claim", "release", "k", "--token", 1, "--checkpoint", PLAIN)):
            self.assertIn("cannot be sealed", self.expect(1, *command, *member).stderr)
        for call in ({"op": "node_create", "tree": "notes", "node": "n", "content": PLAIN},
                     {"op": "task_add", "title": PLAIN}, {"op": "task_claim"}):
            self.assertIn("cannot be sealed", ada.ask(**call)["text"])
        self.out("task", "cancel", "job", *member)
        self.assertEqual(self.holding(PLAIN), [])

    def test_a_sealed_value_is_imported_only_where_it_can_be_opened(self):
        self.group("team", "secret/")
        self.serve("--memory")
        member = ("--group-key", "team")
        self.out("state", "put", "secret/nest", PLAIN, *member)
        sealed = self.out("state", "export")
        renamed = json.dumps({**json.loads(sealed), "key": "secret/copy"})
        for lines, swarm in (sealed, "copy"), (renamed, "default"):
            refused = self.expect(2, "state", "import", "--swarm", swarm, input=lines)
            self.assertIn("could never be opened", refused.stderr)
        self.out("state", "import", "--swarm", "copy", *member,
                 input=self.out("state", "export", *member))
        self.assertEqual(self.out("state", "get", "secret/nest", "--swarm", "copy", *member), PLAIN)

    def test_the_plain_value_is_with_the_group_alone(self):
        fingerprint = self.group("team")
        coordinator = self.serve(config=RULE)
        ada = self.attached_agent("ada", "--group-key", "team", "--data", self.directory / "ada")
        bob = self.attached_agent("bob", "--group-key", "team")
        eve = self.attached_agent("eve", "--data", self.directory / "eve")
        ada.send({"op": "put", "key": "secret/nest", "value": PLAIN, "id": 1},
                 {"op": "put", "key": "open", "value": "for all to see", "id": 2})
        self.assertTrue(ada.wait_for("settled", id=1)["ok"])
        at = ada.wait_for("settled", id=2)["revision"]
        for agent in (bob, eve):
            agent.send({"op": "get", "key": "secret/nest", "at_least": at, "id": 3})
        self.assertEqual(bob.wait_for("value", id=3)["value"], PLAIN)
        hidden = eve.wait_for("value", id=3)
        self.assertEqual((hidden["type"], hidden["group_key"], hidden["why"]),
                         ("sealed", fingerprint, "no_key"))
        self.assertNotIn("value", hidden)
        # All that an outsider was told, and can ask for.
        for words in (["state", "ls", "--long"], ["state", "ls", "--json"], ["delta", "--since", "0"],
                      ["delta", "--since", "0", "--json"]):
            text = self.out(*words)
            self.assertNotIn(PLAIN, text)
            self.assertIn(fingerprint, text)
            self.assertIn(PLAIN, self.out(*words, "--group-key", "team"))
        refused = self.expect(7, "state", "get", "secret/nest")
        self.assertEqual(refused.stdout, "")
        self.assertIn("--group-key", refused.stderr)
        for process in (ada, eve, coordinator):
            process.signal(program.signal.SIGTERM)
            process.wait()
        self.assertNotIn(PLAIN, "".join(eve.out.lines))
        # The search finds what is there to find: in the store, and in both agents' directories.
        self.assertGreaterEqual(len(self.holding("for all to see")), 3)
        self.assertEqual(self.holding(PLAIN), [])
        # It is all there after a restart.
        self.serve(config=RULE)
        self.assertEqual(self.out("state", "get", "secret/nest", "--group-key", "team"), PLAIN)

    def test_what_is_not_sealed_is_refused_here_and_there(self):
        self.group("team")
        self.serve(config=RULE + '[[policy]]\nprefix = "here/"\nclass = "ephemeral"\n'
                   'sealed = true\ntime_to_live = "1h"\n')
        plain = self.json("state", "put", "secret/x", PLAIN, code=7)
        self.assertEqual(plain["reason"], "not_sealed")
        self.assertIn("waggle keys group", plain["text"])
        self.assertEqual(self.json("state", "incr", "secret/x", code=7)["reason"], "not_sealed")
        self.assertEqual(self.json("state", "put", "here/x", "y", "--ephemeral", code=7)["reason"],
                         "not_sealed")
        self.assertIn("sealed", self.expect(7, "propose", "t", "--write", "secret/x=1").stderr)
        # The key's owner refuses by himself, whatever the coordinator's policy says.
        with_key = ["--group-key", "team"]
        self.assertIn("only whole values",
                      self.expect(1, "state", "incr", "secret/x", *with_key).stderr)
        self.assertIn("proposals and tasks",
                      self.expect(1, "propose", "t", "--write", "secret/x=1", *with_key).stderr)
        self.assertIn("--group-key", self.expect(2, "serve", *with_key).stderr)

    def test_no_plain_write_replaces_a_sealed_value_until_the_key_is_deleted(self):
        self.group("team", "secret/*", "here/*")
        self.serve(config='[[policy]]\nprefix = "here/"\nclass = "ephemeral"\ntime_to_live = "1h"\n')
        key = ["--group-key", "team"]
        early = self.out("state", "put", "secret/x", "early").strip()
        exported = self.out("state", "export")
        self.out("task", "add", "write", "--id", "t")
        token = self.json("task", "claim")["token"]
        large = "x" * (2 << 20)
        self.out("state", "put", "secret/x", PLAIN, *key)
        self.out("state", "put", "secret/large", "-", *key, input=large)
        self.out("state", "put", "here/x", PLAIN, "--ephemeral", *key)
        for words, given in ((["state", "put", "secret/x", "leak"], None),
                             (["state", "put", "secret/x", "-"], large),
                             (["state", "put", "secret/large", "leak"], None),
                             (["state", "put", "here/x", "leak", "--ephemeral"], None),
                             (["state", "import", "-"], exported),
                             (["state", "restore", "secret/x", "--at", early], None),
                             (["propose", "t", "--write", "secret/x=leak"], None),
                             (["task", "done", "t", "--token", token, "--write", "secret/x=leak"],
                              None)):
            with self.subTest(words=words):
                self.assertIn("delete the key first", self.expect(7, *words, input=given).stderr)
        eve = self.attached_agent("eve")
        eve.send({"op": "group", "id": 1,
                  "entries": [{"op": "put", "key": name, "value": "leak"}
                              for name in ("other", "secret/x")]})
        self.assertEqual(eve.wait_for("settled", id=1)["reason"], "not_sealed")
        eve.send({"op": "offer", "key": "secret/x", "value": "leak", "id": 2})
        eve.wait_for("offered", id=2)
        self.assertEqual(self.json("sync", "secret/x", code=4)["keys"][0]["outcome"], "rejected")
        self.assertEqual(self.out("state", "get", "secret/x", *key), PLAIN)
        self.out("state", "rm", "secret/x")
        self.out("state", "put", "secret/x", "for all")

    def test_a_command_patches_and_swaps_what_it_can_open(self):
        self.group("team")
        self.serve(config=RULE)
        key = ["--group-key", "team"]
        first = self.out("state", "put", "secret/plan", '{"a":1}', "--type", "json", *key).strip()
        self.out("state", "patch", "secret/plan", '{"b":2}', *key)
        self.assertEqual(self.out("state", "get", "secret/plan", *key), '{"a":1,"b":2}')
        self.assertIn("sealed", self.expect(7, "state", "patch", "secret/plan", '{"b":3}').stderr)
        lost = self.json("state", "put", "secret/plan", "x", "--if-version", first, *key, code=4)
        self.assertEqual(lost["committed"]["value"], {"a": 1, "b": 2})
        # Equal values are equal bytes, so an agent's change that comes to what stands is none.
        agent = self.attached_agent("a", *key)
        agent.send({"op": "put", "key": "secret/plan", "value": {"a": 1, "b": 2},
                    "if_unchanged": True, "id": 1})
        self.assertFalse(agent.wait_for("settled", id=1)["changed"])
        self.out("state", "rm", "secret/plan", *key)

    def test_rounds_settle_offers_that_the_coordinator_can_not_read(self):
        self.group("team")
        self.serve(config=RULE + 'strategy = "quorum"\ncoverage = "100%"\notherwise = "keep"\n')
        agents = [self.attached_agent(name, "--group-key", "team") for name in ("a", "b", "c")]
        for agent, value in zip(agents, (PLAIN, PLAIN, "in the barn")):
            agent.send({"op": "offer", "key": "secret/nest", "value": value, "id": 1})
            agent.wait_for("offered", id=1)
        report = self.json("sync", "secret/nest")
        self.assertEqual(report["keys"][0]["outcome"], "resolved")
        self.assertEqual(report["keys"][0]["offers"], 3)
        self.assertEqual(self.out("state", "get", "secret/nest", "--group-key", "team"), PLAIN)
        self.assertEqual([agent.wait_for("offer_settled")["took"] for agent in agents],
                         [True, True, False])
        # Nothing is in question any more, and an outsider's plain offer is none.
        eve = self.attached_agent("eve")
        eve.send({"op": "offer", "key": "secret/nest", "value": "in the trap", "id": 1})
        eve.wait_for("offered", id=1)
        report = self.json("sync", "secret/nest", code=4)["keys"][0]
        self.assertEqual((report["outcome"], report["same"], report["offers"]), ("rejected", 3, 1))

    def test_a_person_of_the_group_merges_what_the_coordinator_parked(self):
        self.group("team")
        self.serve(config=RULE + 'strategy = "manual"\nhistory = 4\n')
        key = ["--group-key", "team"]
        at = self.out("state", "put", "secret/x", '{"a":1,"b":1}', "--type", "json", *key).strip()

        def run(name, endpoint, *operations, until):
            agent = self.start("agent", "run", "--id", name, "--data", self.directory / name,
                               "--coordinator", endpoint, "--drain", "0s", *key)
            agent.send(*operations)
            event = agent.wait_for(until)
            agent.send({"op": "leave"})
            agent.wait()
            return event

        # Both write while no coordinator answers, so neither has seen what the other wrote.
        for name, value in (("one", {"a": 2, "b": 1}), ("two", {"a": 1, "b": 2})):
            run(name, self.endpoint, {"op": "get", "key": "secret/x", "at_least": int(at)},
                until="value")
            run(name, f"ipc://{self.directory}/nobody",
                {"op": "put", "key": "secret/x", "value": value}, until="queued")
        self.assertTrue(run("one", self.endpoint, until="settled")["ok"])
        parked = run("two", self.endpoint, until="settled")["parked"]
        shown = self.json("conflict", "show", parked, *key)
        self.assertEqual([side["value"] for side in shown["sides"]],
                         [{"a": 2, "b": 1}, {"a": 1, "b": 2}])
        self.assertNotIn("value", self.json("conflict", "show", parked)["sides"][0])
        self.expect(7, "conflict", "diff", parked)
        # Sealing it anew would make the conflict speak of a version that is gone.
        self.group("newer")
        both = ["--group-key", "newer", *key]
        self.assertIn(f"conflict {parked} is unresolved",
                      self.expect(1, "state", "reseal", *both).stderr)
        self.out("conflict", "resolve", parked, "--take", "merged", *both)
        self.out("state", "reseal", *both)
        key = ["--group-key", "newer", *key]
        self.assertEqual(self.out("state", "get", "secret/x", *key), '{"a":2,"b":2}')
        self.assertIn('"b":2', self.out("receipt", "show", "secret/x", *key))
        self.assertNotIn('"b":2', self.out("receipt", "show", "secret/x"))
        self.out("receipt", "verify", "secret/x", *key)

    def test_a_key_is_replaced_without_a_gap(self):
        old, new = self.group("old"), self.group("new")
        self.serve(config=RULE)
        self.out("state", "put", "secret/x", PLAIN, "--group-key", "old")
        both = ["--group-key", "new", "--group-key", "old"]
        self.assertEqual(self.out("state", "get", "secret/x", *both), PLAIN)
        self.assertIn(old, self.out("state", "ls", "--long"))
        self.out("state", "put", "secret/x", "-", *both, input=PLAIN)
        self.assertIn(new, self.out("state", "ls", "--long"))
        self.assertEqual(self.out("state", "get", "secret/x", "--group-key", "new"), PLAIN)
        self.expect(7, "state", "get", "secret/x", "--group-key", "old")
        # In the environment, as the commands of --on-change get them.
        env = program.environment(WAGGLE_GROUP_KEYS="new:old", WAGGLE_COORDINATOR=self.endpoint)
        self.assertEqual(self.out("state", "get", "secret/x", env=env), PLAIN)

    def test_all_values_are_sealed_anew_with_a_newer_key(self):
        old, new = self.group("old"), self.group("new")
        self.serve()
        for place in range(3):
            self.out("state", "put", f"secret/{place:03}", PLAIN, "--group-key", "old")
        self.out("state", "put", "plain", "for all")
        self.out("state", "put", "secret/trap", "by anybody")
        both = ["--group-key", "new", "--group-key", "old"]
        self.out("state", "put", "secret/new", PLAIN, *both)
        self.assertIn("--group-key", self.expect(2, "state", "reseal").stderr)

        done = json.loads(self.expect(1, "state", "reseal", "--json", *both).stdout)
        self.assertEqual((done["resealed"], done["used"]), (3, {new: 4}))
        self.assertEqual([one["key"] for one in done["left"]], ["secret/trap"])
        self.assertNotIn(old, self.out("state", "ls", "--long"))
        for key in ("secret/000", "secret/002", "secret/new"):
            self.assertEqual(self.out("state", "get", key, "--group-key", "new"), PLAIN)
        self.assertEqual(self.out("state", "get", "secret/trap"), "by anybody")
        self.expect(3, "state", "reseal", "--group-key", "new", "old")  # a forgotten flag
        # Again there is nothing to do; without the older key nothing could be.
        self.out("state", "reseal", "secret/0*", *both)
        self.out("state", "put", "secret/late", PLAIN, "--group-key", "old")
        self.assertIn(old, self.expect(1, "state", "reseal", "--group-key", "new").stderr)

    def test_a_plain_value_under_a_group_key_is_not_believed(self):
        self.group("team")
        self.serve()  # without the policy: a coordinator that would take anything
        self.out("state", "put", "secret/x", "in the trap")
        refused = self.expect(1, "state", "get", "secret/x", "--group-key", "team")
        self.assertEqual(refused.stdout, "")
        self.assertIn("the value is untrusted", refused.stderr)
        listed = self.json("state", "ls", "--group-key", "team")["records"][0]
        self.assertEqual((listed["type"], listed["why"]), ("sealed", "not_sealed"))

    def test_a_signature_is_of_what_is_stored(self):
        self.group("team")
        self.issue_keys("a")
        authorized = self.directory / "authorized_keys"
        self.serve("--key", self.directory / "hive.key", config=RULE + "signed = true\n")
        keys = ["--key", "a.key", "--coordinator-key", "hive.key.pub"]
        agent = self.attached_agent("a", *keys, "--group-key", "team")
        agent.send({"op": "put", "key": "secret/x", "value": PLAIN, "id": 1})
        self.assertTrue(agent.wait_for("settled", id=1)["ok"])
        for group in ([], ["--group-key", "team"]):
            done = self.out("audit", "verify", "secret/*", "--strict", "--json",
                            "--authorized-keys", authorized, *keys, *group)
            self.assertEqual(json.loads(done)["verdict"], "signed")


if __name__ == "__main__":
    program.main()
