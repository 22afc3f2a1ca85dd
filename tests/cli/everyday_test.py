"""Ordinary input is taken as it was meant, and refusals can be acted on."""

import concurrent.futures
import json

import program


class Everyday(program.Case):
    def setUp(self):
        super().setUp()
        self.serve("--memory")

    def script(self, *calls, code=0, flags=("--strict",)):
        lines = "".join((c if isinstance(c, str) else json.dumps(c)) + "\n" for c in calls)
        done = self.expect(code, "agent", "run", "--id", "ada", *flags, input=lines)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def test_no_value_has_a_meaning_for_the_parser(self):
        words = ["++", "%%", "{}", "[]", "[a,b]", "status", "put", '"q"', "-.5", "a=b"]
        self.out("state", "add", "kept", *words, "--", "--json", "--")
        for word in words:
            self.out("state", "put", word, word, input="not this")
            self.assertEqual(self.out("state", "get", word), word)
            self.out("clear", "--yes", word)
            self.out("state", "put", "map", "v", f"--field={word}")
        self.assertCountEqual(self.json("state", "get", "kept")["value"], words + ["--json", "--"])
        self.assertCountEqual([f["name"] for f in self.json("state", "get", "map")["fields"]],
                              words)
        self.assertEqual(self.out("claim", "run", "c", "--", "printf", "%s|", "", *words),
                         "|".join(["", *words, ""]))

    def test_an_empty_argument_is_a_value(self):
        self.out("state", "put", "k", "", input="not this")
        self.assertEqual(self.out("state", "get", "k"), "")

    def test_large_integers_stay_integers(self):
        text = f"[{10**20},{-10**30},{2**64}]"
        self.out("state", "put", "k", text, "--type", "json")
        self.assertEqual(self.out("state", "get", "k"), text)
        self.assertIn(text, self.out("state", "get", "k", "--json"))

    def test_utf16_is_refused_with_the_expected_encoding(self):
        done = self.expect(1, "state", "put", "k", "--type", "json", input="{}".encode("utf-16"))
        self.assertIn("UTF-8", done.stderr)

    def test_json_output_escapes_terminal_controls(self):
        self.out("state", "put", "k", "\x1b\x9b")
        self.assertIn(r"\u001b\u009b", self.out("state", "get", "k", "--json"))

    def test_a_write_without_a_type_uses_the_type_of_the_key(self):
        for kind, first, second, value in (
                ("bounded-counter", ("incr", 10), ("incr", -1), 9),
                ("grow-set", ("add", "a"), ("add", "b"), ["a", "b"]),
                ("remove-wins-set", ("add", "a", "b"), ("remove", "a"), ["b"]),
                ("disable-flag", ("off",), ("on",), True)):
            self.out("state", first[0], kind, *first[1:], "--type", kind)
            self.out("state", second[0], kind, *second[1:])
            record = self.json("state", "get", kind)
            self.assertEqual((record["type"], record["value"]), (kind, value))
        reply = self.agent("ada").ask(id=1, op="incr", key="bounded-counter")
        self.assertIn('"type"', reply["text"])

    def test_a_maximum_mixes_whole_and_fractional_numbers(self):
        self.script(*({"op": "max", "key": "k", "value": value} for value in (7.5, 9.0, 8.5)))
        self.assertEqual(self.json("state", "get", "k")["value"], 9)

    def test_many_concurrent_patches_all_apply(self):
        with concurrent.futures.ThreadPoolExecutor(48) as pool:
            list(pool.map(lambda n: self.out("state", "patch", "k", f'{{"{n}":1}}'), range(96)))
        self.assertEqual(len(self.json("state", "get", "k")["value"]), 96)

    def test_a_malformed_line_is_answered_under_its_id(self):
        values = ["NaN", r'"\udce9"', "[" * 100 + "]" * 100, r'{"id":99,"x":"\"},","y":Infinity}']
        events = self.script(*(f'{{"op":"put","key":"id","value":{value}, "id": {n}}}'
                               for n, value in enumerate(values)), flags=(), code=1)
        self.assertEqual([e.get("id") for e in events if e["event"] == "error"], [0, 1, 2, 3])

    def test_strict_exits_with_the_code_of_the_first_failure(self):
        put = {"op": "put", "key": "k", "value": 1, "if_absent": True}
        self.script(put, {"op": "get", "key": "absent"})
        self.script(put, code=4)
        self.script("nonsense", code=1)
        self.script(put, "nonsense", flags=(), code=1)

    def test_delete_by_prefix_takes_the_prefix_literally(self):
        keys = [f"job/{n}" for n in range(300)] + ["jobs", "j?b/1"]
        self.script(*({"op": "put", "key": key, "value": 1} for key in keys))
        self.out("task", "add", "t", "--id", "t")
        self.assertIn("--prefix", self.expect(3, "state", "rm", "job/*").stderr)
        self.assertIn("omit the *", self.expect(3, "state", "rm", "--prefix", "job/*").stderr)
        self.expect(2, "state", "rm", "--prefix", "")
        self.expect(2, "state", "rm", "--prefix", "job/", "--if-version", "1")
        self.assertIn("skips tasks", self.expect(3, "state", "rm", "--prefix", "~").stderr)
        self.assertEqual(self.out("state", "rm", "--prefix", "j?b/"), "1\n")
        self.assertEqual(self.json("state", "rm", "--prefix", "job/")["deleted"], 300)
        self.assertEqual(self.out("state", "ls").split(), ["jobs", "~task/t"])

    def test_a_key_expires_after_its_ttl(self):
        self.out("state", "put", "long", "v", "--ttl", "1h30m")
        self.out("state", "put", "short", "v", "--ttl", "100ms")
        self.script({"op": "put", "key": "agent", "value": 1, "ttl": "100ms"})
        self.expect(2, "state", "put", "k", "v", "--ttl", "0s")
        self.until(lambda: self.out("state", "ls") == "long\n", "the keys expire")

    def test_a_swarm_is_deleted_only_after_confirmation(self):
        for swarm in ("old", "new"):
            self.out("state", "put", "k", "v", "--swarm", swarm)
        self.expect(2, "swarm", "rm", "old")
        self.expect(2, "swarm", "rm", "old", "--yes", "--swarm", "new")
        self.assertEqual(self.json("swarm", "rm", "old", "--yes")["deleted_keys"], 1)
        self.expect(3, "swarm", "rm", "old", "--yes")
        self.attached_agent("ada", "--swarm", "new")
        self.expect(4, "swarm", "rm", "new", "--yes")
        self.assertEqual([s["swarm"] for s in self.json("status")["swarms"]], ["new"])

    def test_a_subcommand_alone_suggests_the_full_command(self):
        self.assertIn("did you mean 'waggle state get'?", self.expect(2, "get", "k").stderr)
        self.assertIn("'waggle state rm'", self.expect(2, "delete", "k").stderr)


if __name__ == "__main__":
    program.main()
