"""The other commands work with large and detached values, or refuse with the reason."""

import json

import program
from large_case import MIB, LargeCase, noise

FIRST = noise(2 * MIB + 5, 1)
SECOND = noise(3 * MIB, 2)
SMALL = noise(50_000, 3)


class History(LargeCase):
    def setUp(self):
        super().setUp()
        self.serve()

    def test_earlier_versions_can_be_read_compared_and_restored(self):
        for key, old, options in (("large", FIRST, []), ("small", SMALL, ["--detach"])):
            first = self.put(key, old, *options)
            second = self.put(key, SECOND)
            self.assert_value(key, old, "--at", first)
            self.assertEqual(len(self.lines("log", key, "--json")), 2)
            self.assertIn(self.json("state", "get", key)["hash"], self.out("diff", first, second))
            self.out("state", "restore", key, "--at", first)
            self.out("compact", "--history")
            self.assert_value(key, old)

    def test_a_large_value_is_not_restored_over_a_counter(self):
        first = self.put("k", FIRST)
        self.out("state", "rm", "k")
        self.out("state", "incr", "k")
        done = self.waggle("state", "restore", "k", "--at", first, patient=True)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("delete the key first", done.stderr)

    def test_a_revert_brings_values_back_and_its_dry_run_copies_nothing(self):
        self.put("large", FIRST)
        self.put("small", SMALL, "--detach")
        eve = self.attached_agent("eve")
        self.assertTrue(eve.ask(op="put", key="large", value="oops")["ok"])
        self.assertTrue(eve.ask(op="delete", key="small")["ok"])
        before = self.counter("store_bytes_committed")
        planned = self.out("revert", "--by", "eve", "--since", 0, "--dry-run")
        self.assertLess(self.counter("store_bytes_committed") - before, MIB)
        self.assertEqual(self.out("revert", "--by", "eve", "--since", 0), planned)
        self.assert_value("large", FIRST)
        self.assert_value("small", SMALL)

    def test_a_purge_erases_every_version_from_the_disk(self):
        first = self.put("k", FIRST)
        self.put("k", SMALL, "--detach")
        self.put("k", SECOND)
        self.put("other", FIRST[::-1])
        for data in (FIRST, SMALL, SECOND):
            self.assertTrue(self.files_holding(data))
        self.out("state", "rm", "k", "--purge", "--wait")
        for data in (FIRST, SMALL, SECOND):
            self.assertEqual(self.files_holding(data), [])
        self.assertEqual(self.waggle("state", "get", "k", "--at", first).bytes, b"")
        self.assert_value("other", FIRST[::-1])

    def test_deleting_and_discarding_the_history_frees_the_disk(self):
        self.put("large", FIRST)
        self.put("small", SMALL, "--detach")
        self.put("kept", SECOND)
        for key in ("large", "small"):
            self.out("state", "rm", key)
        self.out("compact", "--history")
        self.assertEqual(self.files_holding(FIRST) + self.files_holding(SMALL), [])
        self.assert_value("kept", SECOND)

    def test_feeds_show_stubs(self):
        self.put("large", FIRST)
        self.put("small", b"hello", "--detach")
        digest = self.json("state", "get", "large")["hash"]
        for words in (["delta", "--since", 0], ["tail", "--from", 0, "--count", 2],
                      ["tail", "--from", 0, "--count", 2, "--every-change"]):
            for form in ([], ["--json"]):
                text = self.out(*words, *form)
                self.assertIn(digest[:16], text)
                self.assertLess(len(text), 2000)
        self.assertIn("hello", self.out("delta", "--since", 0))
        self.out("why", "large")

    def test_a_watching_agent_gets_a_stub_and_reads_the_value(self):
        agent = self.attached_agent("ada")
        agent.ask(op="watch")
        self.put("k", b"hello", "--detach")
        [change] = agent.wait_for("change")["changes"]
        self.assertEqual((change["size"], change.get("value")), (5, None))
        self.assertEqual(agent.ask(op="get", key="k")["value"], "hello")


class Export(LargeCase):
    def test_an_export_carries_large_values_and_the_detach_option(self):
        self.serve()
        self.put("a", b"plain")
        self.attached_agent("ada").ask(op="put", key="b", file=str(self.file("in", FIRST)),
                                       metadata={"note": "hi"})
        self.put("c", b"x" * 2 * MIB, "--type", "text")
        self.put("d", SMALL, "--detach")
        exported = self.out("state", "export")
        self.assertEqual(self.json("state", "import", "--swarm", "copy", input=exported),
                         {"imported": 4})
        self.assert_value("b", FIRST, "--swarm", "copy")
        self.assert_value("d", SMALL, "--swarm", "copy")
        for key in "abcd":
            one, other = (self.json("state", "get", key, *where)
                          for where in ([], ["--swarm", "copy"]))
            for field in ("type", "hash", "metadata"):
                self.assertEqual(one.get(field), other.get(field))
        sizes = [swarm["state_bytes"] for swarm in self.json("status")["swarms"]]
        self.assertLess(max(sizes), len(SMALL))

    def test_an_import_refuses_a_value_with_missing_pieces(self):
        self.serve()
        self.put("k", FIRST)
        lines = self.out("state", "export").splitlines(keepends=True)
        for text, damaged in (("incomplete", lines[:-1]), ("incomplete", lines[1:]),
                              ("lacks its value", lines[-1:]), ("line 7", lines[:6] + ["{"])):
            self.refused(2, text, "state", "import", "--swarm", "copy", input="".join(damaged))
        self.expect(3, "state", "get", "k", "--swarm", "copy")
        self.refused(2, "except 1 large value", "state", "import", input="".join(lines) + "{")

    def test_the_paged_export_refuses_a_large_value(self):
        self.serve()
        self.put("k", FIRST)
        self.assertIn("waggle state export", self.attached_agent("ada").ask(op="export")["text"])


class Conflicts(LargeCase):
    def park(self):
        """Leaves "mine" in the key, and SECOND as side B."""
        self.serve(config='[[policy]]\nprefix = "k"\nstrategy = "manual"\n')
        self.put("k", b"start")
        slow = self.spawn("state", "put", "k", "--timeout", program.REQUEST_TIMEOUT)
        slow.stdin.write(SECOND)  # returns once the upload has begun
        slow.stdin.flush()
        self.put("k", b"mine")
        self.assertIn(b"parked", slow.communicate(timeout=program.PATIENCE)[1])

    def test_a_large_side_can_be_shown_and_taken(self):
        self.park()
        side = self.json("conflict", "show", "C1")["sides"][1]
        self.assertEqual(side["size"], len(SECOND))
        self.assertIn(side["hash"], self.out("conflict", "show", "C1"))
        self.refused(1, "cannot be compared", "conflict", "diff", "C1")
        self.refused(4, "cannot merge", "conflict", "resolve", "C1", "--take", "merged")
        self.out("compact", "--history")
        self.out("conflict", "resolve", "C1", "--take", "B")
        self.out("compact", "--history")
        self.assert_value("k", SECOND)
        self.out("receipt", "show", "k")
        self.out("receipt", "verify", "k")

    def test_a_large_side_that_loses_leaves_the_disk(self):
        self.park()
        self.assertEqual(self.counter("detached_bytes_largest"), len(SECOND))
        self.out("conflict", "resolve", "C1", "--value", "neither")
        self.assertEqual(self.counter("detached_bytes_largest"), 0)
        self.out("compact", "--history")
        self.assert_value("k", b"neither")
        self.assertEqual(self.files_holding(SECOND), [])


class Tasks(LargeCase):
    def test_long_bodies_and_results_reach_workers_and_readers(self):
        self.serve()
        body = {"text": noise(100_000).hex()}
        names = [f"part{i}" for i in range(12)]  # more results than one grant holds
        for name, after in [*((name, []) for name in names), ("sum", names)]:
            task = {"title": name, "body": body, "after": after}
            self.out("task", "add", "--id", name, "--file", "-", input=json.dumps(task))
        self.assertEqual(self.json("task", "show", "sum")["body"], body)
        self.out("why", "sum")
        echo = "import json, sys; print(json.dumps(json.load(sys.stdin)['body']))"
        self.out("task", "run", "--count", 12, "--keep-output", "--", "python3", "-c", echo)
        self.assertIn(body["text"], self.out("task", "wait", "part0"))
        self.out("task", "run", "--count", 1, "--", "sh", "-c", "cat >given")
        given = json.loads((self.directory / "given").read_text())
        self.assertTrue(given["results"] == {name: body for name in names})
        self.assertNotIn("results_omitted", given)
        self.assertLess(self.json("status")["swarms"][0]["state_bytes"], 100_000)


class Security(LargeCase):
    def test_a_sealed_value_needs_its_group_key(self):
        team, other = self.group_key("team"), self.group_key("other")
        self.serve(config='[[policy]]\nprefix = "secret/"\nsealed = true\n')
        for data in (FIRST[:MIB], FIRST):
            self.put("secret/k", data, *team)
            self.assert_value("secret/k", data, *team)
        self.assertEqual(self.files_holding(FIRST), [])
        self.out("state", "get", "secret/k", "--output", "copy", *team)
        self.assertTrue((self.directory / "copy").read_bytes() == FIRST)
        self.refused(7, "--group-key", "state", "get", "secret/k")
        self.refused(7, "can't be read", "state", "get", "secret/k", *other)
        eve = self.attached_agent("eve")
        self.assertEqual(eve.ask(op="get", key="secret/k", file="out")["code"], "denied")
        self.assertIn("seal", self.waggle("state", "put", "secret/plain", input=FIRST).stderr)

    def test_a_sealed_value_is_exported_sealed_or_opened(self):
        team = self.group_key("team")
        self.serve()
        text = FIRST.hex().encode()
        self.put("secret/k", text, "--type", "text", *team)
        sealed, opened = self.out("state", "export"), self.out("state", "export", *team)
        self.out("state", "rm", "secret/k")
        self.out("state", "import", input=sealed)
        self.assert_value("secret/k", text, *team)
        self.out("state", "import", "--swarm", "copy", input=opened)
        self.assert_value("secret/k", text, "--swarm", "copy")
        self.assertEqual(self.json("state", "get", "secret/k", "--swarm", "copy")["type"], "text")

    def test_reseal_keeps_the_type_and_expiry_of_a_large_value(self):
        old, new = self.group_key("old"), self.group_key("new")
        self.serve()
        document = json.dumps([FIRST.hex()]).encode()
        self.put("secret/large", document, "--type", "json", "--ttl", "1h", *old)
        self.put("secret/small", SMALL, "--detach", *old)
        self.refused(1, "skipped 'secret/large'", "state", "reseal", *new)
        self.assertEqual(list(self.json("state", "reseal", *new, *old)["used"].values()), [2])
        self.assert_value("secret/small", SMALL, *new)
        self.assert_value("secret/large", document, *new)
        self.assertIn("~ttl_ms", self.json("state", "get", "secret/large", *new)["metadata"])
        self.out("state", "import", "--swarm", "copy", input=self.out("state", "export", *new))
        self.assertEqual(self.json("state", "get", "secret/large", "--swarm", "copy")["type"],
                         "json")

    def test_a_stub_grants_nothing(self):
        rules = self.file("access.toml", b"""
            [[rule]]
            agents = ["boss"]
            allow = ["read", "write"]
            [[rule]]
            agents = ["eve", "~client"]
            keys = ["open/*"]
            allow = ["read", "write"]""")
        rules.chmod(0o644)
        self.serve("--access-rules", rules)
        boss, eve = self.attached_agent("boss"), self.attached_agent("eve")
        self.assertTrue(boss.ask(op="put", key="hidden", file=str(self.file("in", FIRST)))["ok"])
        stub = boss.ask(op="get", key="hidden")["stub"]
        self.assertFalse(eve.ask(op="put", key="open/copy", stub=stub).get("ok"))
        self.expect(3, "state", "get", "open/copy")
        self.refused(7, "hidden", "state", "get", "hidden")
        self.refused(7, "hidden", "state", "put", "hidden", input=SECOND)
        self.assertEqual(self.files_holding(SECOND), [])

    def test_an_audit_verifies_a_detached_value_and_counts_a_large_one_as_unsigned(self):
        self.issue_keys("ada")
        authorized = ("--authorized-keys", "authorized_keys")
        self.serve("--key", "hive.key")
        keys = ("--key", "ada.key", "--coordinator-key", "hive.key.pub")
        ada = self.attached_agent("ada", *keys)
        self.assertTrue(ada.ask(op="put", key="small", value="hello", detach=True)["ok"])
        self.assertTrue(ada.ask(op="put", key="large", file=str(self.file("in", FIRST)))["ok"])
        verdicts = self.lines("audit", "verify", "--json", *authorized, *keys)
        self.assertEqual({one["key"]: one["verdict"] for one in verdicts},
                         {"small": "signed", "large": "unsigned"})


class Stores(LargeCase):
    def check_snapshot(self, *key):
        coordinator = self.serve(*key)
        self.put("large", FIRST)
        self.put("large", SECOND)
        self.put("small", SMALL, "--detach")
        self.out("snapshot", "save", "saved", "--store", "coordinator", *key)
        self.stop(coordinator)
        self.assertLess((self.directory / "saved").stat().st_size, len(SECOND) + MIB)
        self.out("snapshot", "verify", "saved", *key)
        self.out("snapshot", "restore", "saved", "--store", "again", *key)
        for store in ("coordinator", "again"):
            self.out("doctor", "--store", store, *key)
        self.serve("--data", "again", *key)
        self.assert_value("large", SECOND)
        self.assert_value("small", SMALL)

    def test_a_snapshot_has_the_current_values_but_not_the_replaced_ones(self):
        self.check_snapshot()
        self.assertTrue(self.files_holding(SECOND))

    def test_an_encrypted_store_and_its_snapshot_hold_no_plaintext(self):
        self.out("keys", "new", "store.key")
        self.check_snapshot("--store-key", "store.key")
        for place in ("coordinator", "saved", "again"):
            self.assertEqual(self.files_holding(SECOND, place) + self.files_holding(SMALL, place),
                             [])

    def test_detached_values_have_a_quota_of_their_own(self):
        self.serve(config='[limits]\nstate_bytes_max = "64KiB"\ndetached_bytes_max = "4MiB"\n')
        self.put("first", FIRST)
        self.assertEqual(self.counter("detached_bytes_largest"), len(FIRST))
        self.refused(5, "limits.detached_bytes_max", "state", "put", "second",
                     "--timeout", program.BRIEF_TIMEOUT, "--file", self.file("second", SECOND))
        self.assertEqual(self.counter("detached_bytes_largest"), len(FIRST))
        self.put("plain", SMALL, "--detach")
        self.out("state", "rm", "first")
        self.put("second", SECOND)
        self.assert_value("second", SECOND)


if __name__ == "__main__":
    program.main()
