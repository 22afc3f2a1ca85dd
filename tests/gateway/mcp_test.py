"""`waggle mcp` at the level of JSON-RPC lines."""

import itertools
import json
import pathlib
import re
import subprocess
import sys
import signal
import time

from program import PATIENCE, PROGRAM, REQUEST_TIMEOUT, Case, main

ABSENT = object()


class McpCase(Case):
    ids = itertools.count(1)

    def send(self, method, **params):
        number = next(self.ids)
        self.mcp.send({"jsonrpc": "2.0", "id": number, "method": method, "params": params})
        return number

    def receive(self, number):
        response = self.mcp.next_event(time.monotonic() + PATIENCE)
        self.assertEqual(response.get("id", ABSENT), number)
        return response.get("error") or response["result"]

    def request(self, method, **params):
        return self.receive(self.send(method, **params))

    def call(self, tool, /, **arguments):
        result = self.request("tools/call", name=tool, arguments=arguments)
        self.assertLessEqual(len(result["content"][0]["text"].encode()), 50_000)
        return result["structuredContent"]


class FullSwarmTest(McpCase):
    def test_results_say_why_writes_are_delayed_until_there_is_room(self):
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        self.out("state", "put", "pad", "x" * 100_000)
        self.mcp = self.start("mcp", "--coordinator", self.endpoint, "--timeout", REQUEST_TIMEOUT)
        put = self.send("tools/call", name="state_write",
                        arguments={"action": "put", "key": "k", "value": 1})
        self.mcp.wait_for_message("writes are delayed")
        self.mcp.send({"jsonrpc": "2.0", "method": "notifications/cancelled",
                       "params": {"requestId": put}})

        def notices():
            return str(self.call("state_read", action="get", key="other").get("notices"))

        for _ in range(2):
            self.assertRegex(notices(), "writes_delayed.*raise limits.state_bytes_max")
        self.out("state", "rm", "pad")
        self.until(lambda: "writes_delayed" not in notices(), "the delay ends")


class WindowsTest(McpCase):
    """Several processes with one configuration."""

    def open_windows(self, count, *flags, coordinator=None):
        windows = [self.start("mcp", "--coordinator", coordinator or self.endpoint, *flags,
                              "--timeout", REQUEST_TIMEOUT)
                   for _ in range(count)]
        for window in windows:
            window.send({"jsonrpc": "2.0", "method": "ping", "id": 0})
        for window in windows:
            window.next_event(time.monotonic() + PATIENCE)
        return windows

    def names(self, windows):
        names = []
        for self.mcp in windows:
            written = self.call("state_write", action="incr", key="n")
            self.assertTrue(written["ok"], written)
            names.append(self.call("swarm", action="agent_list")["you"])
        return names

    def elsewhere(self):
        """Another spelling of the address, so that no lock is shared, as on another machine."""
        return f"{self.endpoint},{self.endpoint}"

    def serve_with_keys(self):
        self.issue_keys("ada")
        self.serve("--key", "hive.key")
        return ["--key", "ada.key", "--coordinator-key", "hive.key.pub"]

    def test_each_window_is_an_instance_and_is_told_its_name(self):
        self.serve()
        (self.directory / "shared.toml").write_text('[coordinator]\ndata = "shared"\n')
        windows = self.open_windows(3, "--config", "shared.toml")
        self.assertCountEqual(self.names(windows), ["mcp", "mcp~2", "mcp~3"])
        [self.mcp] = self.open_windows(1)
        self.assertIn("'mcp~4'", self.request("initialize")["instructions"])
        self.assertNotIn("notices", self.call("state_read", action="list"))

        [self.mcp] = self.open_windows(1, "--id", "mcp~4", coordinator=self.elsewhere())
        [notice] = self.call("state_read", action="list")["notices"]
        self.assertEqual((notice["event"], notice["agent"]), ("joined", "mcp~5"))

    def test_windows_with_one_key_replace_nobody(self):
        key = self.serve_with_keys()
        windows = self.open_windows(2, *key) + self.open_windows(1, "--id", "ada", *key)
        self.assertCountEqual(self.names(windows), ["ada", "ada~2", "ada~3"])
        far = self.open_windows(1, *key, coordinator=self.elsewhere())
        self.assertCountEqual(self.names(far + windows), ["ada", "ada~2", "ada~3", "ada~4"])
        self.assertNotIn("sessions_fenced", self.out("status", "--json", *key))

    def test_a_replaced_window_continues_as_another_instance(self):
        key = self.serve_with_keys()
        windows = self.open_windows(1, *key)
        self.assertEqual(self.names(windows), ["ada"])
        self.attached_agent("ada", *key)
        self.mcp.wait_for_message("joining as another instance")
        self.assertEqual(self.call("state_read", action="list")["notices"][-1]["agent"], "ada~2")


class DroppedPrivacyTest(McpCase):
    """Calls with privacy settings that never reach the agent."""

    def start_offline(self, timeout):
        self.serve().end()
        self.mcp = self.start("mcp", "--coordinator", self.endpoint, "--timeout", timeout)

    def move(self, entity, **settings):
        return self.send("tools/call", name="presence_write", arguments={
            "action": "presence_set", "space": "yard", "entity": entity, "at": [1, 2], **settings})

    def code(self, number):
        return self.receive(number)["structuredContent"].get("code")

    def test_a_call_without_a_valid_action_blocks_updates(self):
        self.serve()
        self.mcp = self.start("mcp", "--coordinator", self.endpoint)
        for entity, action in ("van", None), ("bus", "set"):
            reply = self.receive(self.move(entity, action=action, privacy={"noise": 9}))
            self.assertIn('"action" must be', reply["structuredContent"]["text"])
            self.assertEqual(self.code(self.move(entity)), "rejected")

    def test_a_call_that_failed_offline_blocks_updates(self):
        self.start_offline("500ms")
        self.assertEqual(self.code(self.move("van", privacy={"noise": 9})), "unavailable")
        self.serve(listen=self.endpoint)
        self.until(lambda: self.code(self.move("bus")) is None, "it connects")
        self.assertEqual(self.code(self.move("van")), "rejected")

    def test_cancelled_and_overflowing_calls_block_only_later_updates(self):
        self.start_offline("30s")
        earlier = [self.move(name, privacy={}) for name in ("van", "bus")]
        self.mcp.send({"jsonrpc": "2.0", "method": "notifications/cancelled",
                       "params": {"requestId": self.move("bus", privacy={"noise": 9})}})
        earlier += [self.move("van") for _ in range(254)]
        self.assertEqual(self.code(self.move("van", privacy={"noise": 9})), "overloaded")
        self.serve(listen=self.endpoint)
        for _ in earlier:
            reply = self.mcp.next_event(time.monotonic() + PATIENCE)
            self.assertTrue(reply["result"]["structuredContent"]["ok"], reply)
        self.assertEqual([self.code(self.move(name)) for name in ("van", "bus")], ["rejected"] * 2)


class LargeValueTest(McpCase):
    def test_a_large_value_is_shown_by_its_size_and_hash(self):
        self.serve()
        self.out("state", "put", "large", input="x" * (2 << 20))
        self.mcp = self.start("mcp", "--coordinator", self.endpoint)
        read = self.call("state_read", action="get", key="large")
        listed = self.call("state_read", action="list")
        for result, record in ((read, read), (listed, listed["records"][0])):
            self.assertEqual(record["size"], 2 << 20)
            self.assertEqual(record.keys() & {"hash", "stub", "value"}, {"hash"})
            self.assertIn("waggle state get", result["note"])
        lookalike = {"type": "text", "hash": "h", "stub": "s"}
        self.call("state_write", action="put", key="small", value=lookalike)
        read = self.call("state_read", action="get", key="small")
        self.assertEqual((read["value"], read.get("note")), (lookalike, None))


class McpTest(McpCase):
    def setUp(self):
        super().setUp()
        self.server = self.serve()
        self.connect()

    def connect(self, *flags):
        self.mcp = self.start("mcp", "--id", "ada", "--coordinator", self.endpoint, *flags)

    def whole(self, result):
        """What a shortened result stands for."""
        text, part = "", {"next_offset": 0}
        while "next_offset" in part:
            part = self.call("result_read", result_id=result["shortened"]["result_id"],
                             offset=part["next_offset"])
            text += part["part"]
        return json.loads(text)

    def check_portable(self, schema):
        """The rules that the schemas of OpenAI, Anthropic and Google have in common."""
        if "anyOf" in schema:
            self.assertEqual(list(schema), ["anyOf"])
            for branch in schema["anyOf"]:
                self.check_portable(branch)
            return
        self.assertLessEqual(set(schema), {"type", "items", "enum", "description"})
        self.assertIsInstance(schema["type"], str)
        self.assertEqual(schema["type"] == "array", "items" in schema)
        if schema.get("items"):
            self.check_portable(schema["items"])

    def test_common_synonyms_are_accepted(self) -> None:
        self.assertTrue(
            self.call("proposal_write", action="propose", title="t", threshold="majority")["ok"])
        self.call("sync", action="offer", key="total", value=1)
        self.assertEqual(self.call("sync", action="sync", key="total")["outcome"], "resolved")
        self.call("task_write", action="task_add", title="t", task_id="t")
        self.assertEqual(self.call("task_write", action="task_claim")["attempt"], 1)
        done = {"action": "task_done", "task_id": "t", "output": "fine"}
        self.assertIn("another name", self.call("task_write", **done, result=1)["text"])
        self.assertTrue(self.call("task_write", **done)["ok"])
        (task,) = self.call("task_read", action="task_list", stage="done")["tasks"]
        self.assertEqual(task["result"], "fine")

    def test_the_outcome_of_an_offer_is_a_notice(self) -> None:
        self.call("sync", action="offer", key="total", value=1)
        notices = self.call("sync", action="sync", key="total")["notices"]
        self.assertIn(("total", "taken"), [(one.get("key"), one.get("outcome")) for one in notices])

    def test_unsettled_offers_are_logged_at_exit(self) -> None:
        self.call("sync", action="offer", key="total", value=1)
        self.mcp.signal(signal.SIGTERM)
        self.mcp.wait_for_message("closed with 1 unsettled offer: 'total'")

    def test_a_refusal_names_a_call_that_helps(self) -> None:
        self.assertIn("wait", self.call("changes", seconds=5)["text"])
        self.call("state_write", action="add", key="tags", elements=["a"])
        self.assertIn("add or remove", self.call("state_write", action="incr", key="tags")["text"])
        self.out("claim", "take", "total")
        self.call("sync", action="offer", key="total", value=1)
        self.assertIn("`claim_list`", self.call("sync", action="sync", keys=["total"])["text"])

    def test_the_tool_list_is_small_and_portable(self):
        tools = self.request("tools/list")["tools"]
        self.assertLess(len(json.dumps(tools, separators=(",", ":"))), 18_200)
        for tool in tools:
            self.assertIs(tool["inputSchema"]["additionalProperties"], False)
            for name, schema in tool["inputSchema"]["properties"].items():
                self.check_portable(schema)
                if name in ("wait", "timeout"):
                    self.assertIn({"type": "number"}, schema["anyOf"])

    def test_every_action_has_help_that_agrees_with_the_tool_list(self):
        for tool in self.request("tools/list")["tools"]:
            listed = tool["inputSchema"]["properties"]
            usage = dict(re.findall(r"(\w+)\((.*?)\)", tool["description"]))
            for action in usage or listed.get("action", {"enum": [None]})["enum"]:
                schema = self.call(tool["name"], action=action, describe=True)["schema"]
                if usage:
                    usual = set(re.findall(r"\w+", usage[action]))
                    self.assertTrue(set(schema["required"]) <= usual <= set(schema["properties"])
                                    <= set(listed), action)
        described = self.call("state_write", action="put", key="k", value=1, describe=True)
        self.assertTrue(described["returns"]["revision"])
        self.assertEqual(self.call("state_read", action="list")["records"], [])

    def test_first_guesses_work(self):
        tools = {tool["name"]: tool["inputSchema"] for tool in self.request("tools/list")["tools"]}
        for tool, given in [
            ("state_write", {"action": "group", "entries": [{"action": "incr", "key": "n"}]}),
            ("state_read", {"action": "list"}), ("changes", {"wait": 1, "limit": "5"}),
            ("claim", {"action": "claim", "pattern": "k", "wait": 0.5}),
            ("task_read", {"action": "task_list", "limit": 2.0}),
            ("advanced", {"action": "log", "arguments": "{}"}),
        ]:
            result = self.call(tool, **{**dict.fromkeys(tools[tool]["properties"]), **given})
            self.assertTrue(result["ok"], result)
        self.assertEqual(self.call("changes", prefix="n")["changes"][0]["value"], 1)
        self.assertIn("unit", self.call("claim", action="claim", pattern="j", ttl=30)["text"])

    def held(self):
        claims = self.call("swarm", action="claim_list")["claims"]
        return [claim["pattern"] for claim in claims if claim.get("holder") == "ada"]

    def test_a_task_claim_has_the_capabilities_of_the_profile_and_keeps_its_turn(self):
        self.call("task_write", action="task_add", title="t", task_id="t", needs=["go"])
        self.assertFalse(self.call("task_write", action="task_claim")["ok"])
        self.call("message", action="agent_describe", capabilities=["go"])
        self.assertFalse(self.call("task_write", action="task_claim", can=[])["ok"])
        calls = [self.send("tools/call", name="task_write", arguments=arguments) for arguments in (
            {"action": "task_claim", "can": None}, {"action": "task_done", "task_id": "t"})]
        self.assertEqual([self.receive(call)["isError"] for call in calls], [False, False])

    def test_only_one_call_gets_a_claim(self) -> None:
        self.call("task_write", action="task_add", title="t", task_id="t")
        for tool, arguments in [("claim", {"action": "claim", "pattern": "a/*"}),
                                ("claim", {"action": "claim", "path": ["x", "y"]}),
                                ("claim", {"action": "claim", "pattern": "b", "caller": "same"}),
                                ("task_write", {"action": "task_claim", "task_id": "t"})]:
            calls = [self.send("tools/call", name=tool, arguments=arguments) for _ in range(2)]
            responses = [self.mcp.next_event(time.monotonic() + PATIENCE) for _ in calls]
            first, second = (one["result"]["structuredContent"]
                             for one in sorted(responses, key=lambda one: one["id"]))
            self.assertEqual((first["ok"], second["code"]), (True, "conflict"), arguments)
            self.assertIn("you still hold it", second["text"])
        waiting = self.send("tools/call", name="claim",
                            arguments={"action": "claim", "pattern": "b", "wait": 20})
        self.assertTrue(self.call("state_write", action="put", key="b", value=1)["ok"])
        self.out("claim", "release", "b", "--token", next(
            one["token"] for one in self.json("claim", "ls")["claims"] if one["pattern"] == "b"))
        self.assertTrue(self.receive(waiting)["structuredContent"]["granted"])

    def test_a_claim_on_keys_warns_if_files_may_be_meant(self):
        def warning(pattern):
            return self.call("claim", action="claim", pattern=pattern).get("warning")

        self.out("claim", "take", "~path/src", "--as", "bob")
        self.assertIn("'src' is claimed by bob", warning("src/limit.ts"))
        self.assertIn('"path"', warning("lib/free.ts"))
        self.assertIn('"path"', warning("api/**"))
        self.assertIn('"path"', warning("spec/"))
        self.assertIsNone(warning("plan/*"))

    def test_a_union_that_arrives_as_a_string_is_parsed_or_reported(self):
        self.call("state_write", action="put", key="m", field='["a","b"]', value=1)
        self.assertEqual(self.call("state_read", action="get", key="m")["fields"][0]["name"], "a")
        proposal = self.call("proposal_write", action="propose", title="t", options=["a", "b"])
        self.assertTrue(self.call("proposal_write", action="vote", vote='["b","a"]',
                                  proposal_id=proposal["proposal_id"])["ok"])
        self.assertTrue(self.call("changes", since="1", wait="1")["ok"])
        for value, warns in ('{"a":1}', True), ("3", True), ("north", False), ({"a": 1}, False):
            result = self.call("state_write", action="put", key="k", value=value)
            self.assertEqual("warning" in result, warns, value)
            self.assertEqual(self.call("state_read", action="get", key="k")["value"], value)

    def test_a_pause_gets_warnings_that_name_the_tool(self):
        paused = self.call("advanced", action="task_pause", arguments={"group": "g"})
        self.assertRegex(paused["warning"], "no open task.*`advanced`")
        added = self.call("task_write", action="task_add", title="t", group="g")
        self.assertRegex(added["warning"], "is paused.*`advanced`")

    def test_needs_that_nobody_meets_get_a_warning(self):
        def warning(need, **more):
            added = self.call("task_write", action="task_add", title="t", needs=[need], **more)
            return added.get("warning", "")

        self.attached_agent("bob")
        self.call("task_write", action="task_add", title="t", task_id="first")
        self.until(lambda: "a worker has 'gpu'" in warning("gpu", after=["first"]), "a warning")
        self.until(lambda: "'bob' is an agent's name" in warning("bob"), "advice")
        put = {"action": "put", "value": {"title": "t", "needs": ["gpu"]}}
        for write in ({**put, "key": "~task/a"},
                      {"action": "group", "entries": [{**put, "key": "~task/b"}]}):
            self.assertIn("'gpu'", self.call("state_write", **write)["warning"])
        self.call("message", action="agent_describe", capabilities=["gpu"])
        self.assertEqual(warning("gpu"), "")

    def test_paths_with_commas_get_a_warning(self):
        self.assertIn("a list", self.call("claim", action="claim", path="src, tests")["warning"])

    def test_a_prefix_is_listed_or_explained(self):
        self.call("state_write", action="put", key="spec/a", value=1)
        self.assertEqual(len(self.call("state_read", action="list", glob="spec/")["records"]), 1)
        self.assertIn("'spec*'", self.call("state_read", action="list", glob="spec")["warning"])
        self.assertIn("wildcard", self.call("changes", prefix="spec/*")["warning"])

    def test_an_absolute_path_counts_from_its_repository(self):
        subprocess.run(["git", "init", "-q", self.directory / "repo"], check=True)
        self.call("claim", action="claim", path=f"{self.directory}/repo/a.c")
        self.call("claim", action="claim", path=json.dumps([f"{self.directory}/repo/src/b.c"]))
        self.assertEqual(self.held(), ["~path/a.c", "~path/src/b.c"])
        self.assertIn("relative", self.call("claim", action="claim", path="/none/a.c")["text"])

    def test_a_list_of_paths_is_claimed_all_or_none(self):
        paths = ["c", "b", "a"]
        token = self.out("claim", "take", "~path/c").strip()
        self.assertEqual(self.call("claim", action="claim", path=paths)["code"], "conflict")
        waiting = self.send("tools/call", name="claim",
                            arguments={"action": "claim", "path": paths, "wait": 20})
        self.until(lambda: "waiters" in self.json("claim", "ls"), "the wait")
        self.assertEqual(self.held(), [])
        self.out("claim", "release", "~path/c", "--token", token)
        result = self.receive(waiting)["structuredContent"]
        self.assertEqual(self.held(), ["~path/a", result["pattern"], "~path/b", "~path/c"])
        self.assertTrue(self.call("claim", action="claim_renew", path=paths)["ok"])
        self.assertTrue(self.call("claim", action="claim_release", path=sorted(paths))["ok"])
        for bad in [], ["a", 1], ["a", "../b"], [str(n) for n in range(101)]:
            self.assertEqual(self.call("claim", action="claim", path=bad)["code"], "rejected", bad)
        self.assertEqual(self.held(), [])

    def test_refusals_name_arguments_instead_of_flags(self):
        refusal = self.call("task_write", action="task_claim")["text"]
        self.assertIn("the argument 'can'", refusal)
        self.out("claim", "take", "a --token b")
        text = self.call("state_write", action="put", key="a --token b", value=1)["text"]
        self.assertIn("'a --token b'", text)

    def test_a_long_value_is_a_preview_and_can_be_read_in_parts(self):
        value = 'é"\n\x01🐝' * 12_000
        for key, content in (("long", value), ("short", "x")):
            self.call("state_write", action="put", key=key, value=content)
        one = self.call("state_read", action="get", key="long")
        self.assertNotIn("value", one)
        self.assertTrue(value.startswith(one["value_preview"]))
        self.assertEqual(self.whole(one)["value"], value)
        listed = self.call("state_read", action="list")
        self.assertEqual([record.get("value") for record in listed["records"]], [None, "x"])
        self.assertEqual(self.whole(listed)["records"][0]["value"], value)
        self.call("task_write", action="task_add", title="t", body=value)
        self.assertEqual(self.whole(self.call("task_write", action="task_claim"))["task"]["body"],
                         value)
        self.assertEqual(self.call("result_read", result_id="0")["code"], "not_found")
        self.assertEqual(self.call("result_read", result_id=one["shortened"]["result_id"],
                                   offset=1 << 40)["code"], "rejected")

    def continued(self, result, field):
        """A list of a result, with the rest that result_read has."""
        items, page = result[field], result.get("shortened", {})
        while "next_page" in page:
            page = self.call("result_read", result_id=result["shortened"]["result_id"],
                             page=page["next_page"])
            items = items + page[field]
        return items

    def test_every_list_is_paged_with_its_items_whole(self):
        text, keys = "x" * 9_000, [f"k{n:02}" for n in range(12)]
        self.call("state_write", action="put", key="first", value=0)
        self.call("state_write", action="group",
                  entries=[{"op": "put", "key": key, "value": text} for key in keys])
        for key in keys:
            self.call("task_write", action="task_add", title=key, body=text)
            self.call("message", action="message_send", to="ada", body=text)
        listed = self.call("state_read", action="list", glob="k*")
        self.assertEqual(([one["value"] for one in listed["records"]], listed["more"]),
                         ([text] * 4, True))
        tasks = self.call("task_read", action="task_list")
        self.assertEqual([one["body"] for one in tasks["tasks"]], [text] * tasks["next_offset"])
        for result, field, content in [
            (self.call("state_read", action="get", keys=keys), "records", "value"),
            (self.call("message", action="message_receive"), "messages", "body"),
        ]:
            self.assertEqual([one[content] for one in self.continued(result, field)], [text] * 12)
        self.assertEqual(self.call("result_read", result_id=result["shortened"]["result_id"],
                                   page=9)["code"], "rejected")

    def test_the_cursor_alone_leads_through_a_long_commit(self):
        text, keys = "x" * 9_000, [f"k{n:02}" for n in range(12)]
        page = self.call("changes")
        for _ in range(2):
            self.call("state_write", action="group",
                      entries=[{"op": "put", "key": key, "value": text} for key in reversed(keys)])
            page = self.call("changes", since=page["to"])
            changes = page["changes"]
            self.call("state_write", action="put", key="k00", value="later")
            for _ in range(4):
                page = self.call("changes", since=page["to"])
                changes += page["changes"]
            self.assertCountEqual([(one["key"], one["value"]) for one in changes],
                                  [(key, text) for key in keys] + [("k00", "later")])

    def test_a_key_counts_as_received_with_its_page(self):
        def can_write():
            return self.call("state_write", action="put", key="b", value=0, if_unchanged=True)["ok"]

        self.out("state", "put", "b", "first")
        self.call("state_read", action="get", key="b", at_least=1)
        for key in "ab":
            self.out("state", "put", key, input="x" * 30_000)
        result = self.call("state_read", action="get", keys=["a", "b"], at_least=3)
        self.assertFalse(can_write())
        self.continued(result, "records")
        self.assertTrue(can_write())

    def test_a_shortened_value_counts_as_received_once_it_was_read_whole(self):
        def can_write():
            return self.call("state_write", action="put", key="k", value=0, if_unchanged=True)["ok"]

        self.out("state", "put", "k", "short")
        self.call("state_read", action="get", key="k", at_least=1)
        self.out("state", "put", "k", input="x" * 60_000)
        preview = self.call("state_read", action="get", key="k", at_least=2)
        self.assertFalse(can_write())
        self.whole(preview)
        self.assertTrue(can_write())

    def test_a_key_that_a_page_leaves_out_does_not_count_as_received(self):
        self.out("state", "put", "z", "first")
        self.call("state_read", action="get", key="z", at_least=1)
        self.call("state_write", action="group", entries=[
            {"op": "put", "key": f"k{n}", "value": "x" * 900} for n in range(60)])
        self.out("state", "put", "z", "second")
        self.assertTrue(self.call("state_read", action="list", limit=100, at_least=3)["more"])
        written = self.call("state_write", action="put", key="z", value=0, if_unchanged=True)
        self.assertEqual(written["code"], "conflict")

    def test_a_snapshot_comes_in_pages_and_misses_no_concurrent_write(self):
        state = {f"k{n:03}": "x" * 900 for n in range(120)}
        self.call("state_write", action="group",
                  entries=[{"op": "put", "key": k, "value": v} for k, v in state.items()])
        self.assertTrue(self.call("state_read", action="list", limit=1000)["more"])
        pages = [self.call("changes")]
        self.call("state_write", action="delete", key="k000")
        self.call("state_write", action="put", key="a", value="new")
        while pages[-1]["changes"]:
            pages.append(self.call("changes", since=pages[-1]["to"]))
        self.assertEqual([page["snapshot"] for page in pages], [True] + [False] * (len(pages) - 1))
        copy = {one["key"]: one.get("value") for page in pages for one in page["changes"]}
        self.assertEqual(copy, {**state, "k000": None, "a": "new"})
        self.assertEqual(self.call("changes", since="1@1:!")["code"], "rejected")

    def test_bad_messages_get_errors_and_the_server_goes_on(self):
        start = '{"jsonrpc":"2.0","id":"x",'
        for line, number, code in [
            ("nonsense", ABSENT, -32700), ("[" * 1000, ABSENT, -32700), (start, "x", -32700),
            ("[]", ABSENT, -32600), ('{"id":1,"method":"ping"}', 1, -32600),
            ('{"jsonrpc":"2.0","id":{},"method":"ping"}', ABSENT, -32600),
            (start + '"method":3}', "x", -32600), (start + '"method":"nope"}', "x", -32601),
            (start + '"method":"ping","params":[]}', "x", -32600),
            (start + '"method":"tools/call"}', "x", -32602), ("x" * (17 << 20), ABSENT, -32600),
        ]:
            self.mcp.send(line)
            self.assertEqual(self.receive(number)["code"], code, line[:80])
        self.mcp.send("", start + '"result":{}}', '{"jsonrpc":"2.0","method":"unknown"}')
        self.assertIn("key", self.call("state_write", action="put", kee="k")["text"])
        self.assertEqual(self.call("changes", since=0, limit=0)["code"], "rejected")
        self.assertTrue(self.call("state_write", action="put", key="k", value=1)["ok"])

    def test_only_the_revision_with_batches_accepts_them(self):
        self.out("claim", "take", "k")
        wait = {"name": "claim", "arguments": {"action": "claim", "pattern": "k", "wait": 20}}
        batch = [{"jsonrpc": "2.0", **one} for one in (
            {"id": "a", "method": "tools/call", "params": {"name": "changes"}},
            {"id": "b", "method": "initialize"},
            {"id": "c", "method": "tools/call", "params": wait},
            {"method": "notifications/cancelled", "params": {"requestId": "c"}})]
        self.request("initialize", protocolVersion="2025-06-18")
        self.mcp.send(json.dumps(batch))
        self.assertEqual(self.receive(ABSENT)["code"], -32600)
        self.request("initialize", protocolVersion="2025-03-26")
        self.mcp.send(json.dumps(batch[-1:]), json.dumps([*batch, 1]))
        responses = self.mcp.next_event(time.monotonic() + PATIENCE)
        self.assertCountEqual([(one.get("id", ABSENT), "result" in one) for one in responses],
                              [("a", True), ("b", False), (ABSENT, False)])
        self.mcp.send(json.dumps(batch[:1] * 65))
        self.assertEqual(self.receive(ABSENT)["code"], -32600)

    def test_versions_are_negotiated(self):
        for asked, agreed in (("2024-11-05", "2024-11-05"), ("1999", "2025-11-25")):
            result = self.request("initialize", protocolVersion=asked)
            self.assertEqual(result["protocolVersion"], agreed)
        error = self.request("tools/list", _meta={"io.modelcontextprotocol/protocolVersion": "9"})
        self.assertEqual((error["code"], error["data"]["supported"]), (-32022, ["2026-07-28"]))

    def test_changes_come_in_pages_of_whole_commits_and_can_be_awaited(self):
        self.out("state", "put", "first", "0")
        cursor = self.call("state_read", action="list")["at"]
        self.call("state_write", action="group", entries=[{"op": "incr", "key": k} for k in "yz"])
        self.call("state_write", action="incr", key="a")
        for expected in ((["y", "z"], True), (["a"], False), ([], False)):
            page = self.call("changes", since=cursor, limit=1, wait="50ms")
            self.assertEqual(([one["key"] for one in page["changes"]], page["more"]), expected)
            cursor = page["to"]
        poll = self.send("tools/call", name="changes",
                         arguments={"since": cursor, "prefix": "plan", "wait": "1h"})
        self.call("state_write", action="incr", key="a")
        self.out("state", "put", "plan", "go")
        [change] = self.receive(poll)["structuredContent"]["changes"]
        self.assertEqual(change["value"], "go")

    def test_presence_read_lists_a_space_without_an_origin(self):
        self.call("presence_write", action="presence_set", space="s", entity="e", at=[1, 2])
        [seen] = self.call("presence_read", space="s")["entities"]
        self.assertEqual(seen["position"], [1, 2])

    def test_lists_come_in_pages(self):
        for name in "abc":
            self.call("task_write", action="task_add", title=name, task_id=name)
        first = self.call("task_read", action="task_list", limit=2)
        rest = self.call("task_read", action="task_list", offset=first["next_offset"])
        self.assertEqual([task["id"] for task in first["tasks"] + rest["tasks"]], list("abc"))
        self.assertNotIn("next_offset", rest)

    def test_the_advanced_tool_has_history_but_no_administration(self):
        for value in (1, 2):
            self.call("state_write", action="put", key="k", value=value)
        self.assertIn("at", self.call("advanced", action="restore", describe=True)["example"])
        self.call("advanced", action="restore", arguments={"key": "k", "at": 1})
        self.assertFalse(self.call("advanced", action="clear", arguments={"yes": True})["ok"])
        self.assertEqual(self.call("state_read", action="get", key="k")["value"], 1)

    def test_a_cancelled_call_gets_no_response_and_keeps_no_claim(self):
        token = self.out("claim", "take", "k").strip()
        waiting = self.send("tools/call", name="claim",
                            arguments={"action": "claim", "pattern": "k", "wait": "20s"})
        self.call("state_write", action="incr", key="other")
        self.mcp.send({"jsonrpc": "2.0", "method": "notifications/cancelled",
                       "params": {"requestId": waiting}})
        self.request("ping")
        self.out("claim", "release", "k", "--token", token)
        self.out("claim", "take", "k", "--wait", "30s")
        self.assertEqual(self.request("ping"), {})

    def test_a_string_that_is_json_stays_json_only_where_it_replaces_json(self):
        self.out("state", "put", "json", "1", "--type", "json")
        for key in "json", "text":
            self.call("state_write", action="put", key=key, value="[42]")
        self.assertEqual(self.call("state_write", action="put", key="json", value="[4")["code"],
                         "rejected")
        self.assertEqual([one["value"] for one in self.json("state", "ls")["records"]],
                         [[42], "[42]"])

    def test_a_lost_claim_is_noticed_and_others_end_with_the_input(self):
        self.call("claim", action="claim", pattern="kept")
        token = self.call("claim", action="claim", pattern="k")["token"]
        self.out("claim", "release", "k", "--token", token)
        self.assertEqual(self.call("advanced", action="delta")["notices"][0]["event"], "claim_lost")
        self.mcp.close_input()
        self.assertEqual(self.mcp.wait(), 0)
        self.assertEqual(self.json("claim", "ls")["claims"], [])

    def test_a_write_without_a_coordinator_is_safe_to_retry(self):
        self.server.end()
        self.connect("--timeout", "3s")
        self.assertEqual(self.call("state_write", action="incr", key="n")["code"], "unavailable")
        self.serve(listen=self.endpoint)
        self.until(lambda: self.call("state_write", action="incr", key="n")["ok"], "a connection")
        self.assertEqual(self.out("state", "get", "n").strip(), "1")

    def test_the_example_runs(self):
        example = pathlib.Path(__file__).resolve().parents[2] / "examples/mcp_tasks.py"
        output = subprocess.check_output([sys.executable, example, PROGRAM], timeout=PATIENCE)
        self.assertIn(b"the task is done: 4 words", output)


if __name__ == "__main__":
    main()
