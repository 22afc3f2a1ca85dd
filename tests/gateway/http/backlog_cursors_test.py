"""In each front end, a reader that stops within a backlog gets further, and keeps no stale key."""

import asyncio
import json
import shutil
import signal
from collections.abc import Callable
from itertools import islice
from typing import Any, NamedTuple
from unittest import mock

import program
import waggle
from http_case import next_event
from mcp_test import McpHttpCase

Since = str | int


class Line(NamedTuple):
    key: str | None  # None: a reset
    cursor: Since


class BacklogCursors(McpHttpCase):
    """Each reader returns what follows a cursor, up to the given number of lines."""

    def setUp(self) -> None:
        super().setUp()
        self.serve_http("--data", "store")
        self.put("start")
        self.start_cursor = self.call("/v1/changes", {"since": 0})["to"]

    def tail(self, since: Since, count: int) -> list[Line]:
        events = map(json.loads, self.out("tail", "--from", since, "--count", count).splitlines())
        return [Line(one.get("key"), one.get("cursor", since)) for one in events
                if one["event"] != "cursor"][:count]

    def http(self, since: Since, count: int) -> list[Line]:
        stream = self.stream(headers={"Last-Event-ID": str(since)})
        lines = []
        for _ in range(count):
            event = next_event(stream)
            since = event["id"] or since
            lines.append(Line(event.get("key"), since))
        stream.close()
        return lines

    def python(self, since: Since, count: int) -> list[Line]:
        with waggle.Agent("reader", self.endpoint) as agent:
            feed = agent.changes(since=since, timeout=program.PATIENCE)
            return [Line(one.key or None, str(one.cursor)) for one in islice(feed, count)]

    def async_python(self, since: Since, count: int) -> list[Line]:
        async def read() -> list[waggle.Change]:
            async with waggle.AsyncAgent("reader", self.endpoint) as agent:
                feed = agent.changes(since=since, timeout=program.PATIENCE)
                return [await anext(feed) for _ in range(count)]

        return [Line(one.key or None, str(one.cursor)) for one in asyncio.run(read())]

    def mcp(self, since: Since, count: int) -> list[Line]:
        page = self.tool(self.initialize(), "changes", since=since, limit=count, or_snapshot=True)
        reset = [None] if page["snapshot"] and since != 0 else []
        keys = [*reset, *(one["key"] for one in page["changes"])]
        return [Line(key, page["to"]) for key in keys][:count]

    def readers(self) -> list[Callable[[Since, int], list[Line]]]:
        return [self.tail, self.http, self.python, self.async_python, self.mcp]

    def keys_in_runs(self, read: Callable[[Since, int], list[Line]],
                     cursor: Since) -> list[Any]:
        lines: list[Line] = []
        for _ in range(3):
            lines += read(lines[-1].cursor if lines else cursor, 2)
        return [line.key for line in lines]

    def restore(self) -> None:
        self.server.signal(signal.SIGTERM)
        self.server.wait()
        shutil.rmtree(self.directory / "store")
        self.out("snapshot", "restore", "backup.wsnap", "--store", "store")
        self.serve_http("--data", "store", listen=self.endpoint)

    def test_short_runs_get_through_a_delta(self) -> None:
        for key in "abcdef":
            self.put(key)
        for read in self.readers():
            self.assertEqual(self.keys_in_runs(read, self.start_cursor), list("abcdef"), read)

    def test_short_runs_get_through_a_state_that_is_older_than_the_floor(self) -> None:
        for key in "abcdef":
            self.put(key)
        self.out("state", "rm", "start")
        self.out("compact")
        self.call("/v1/changes", {"since": self.start_cursor}, status=410)
        for read in self.readers():
            self.assertEqual(self.keys_in_runs(read, 0), list("abcdef"), read)
        rest = self.json("delta", "--since", self.tail(0, 4)[-1].cursor)
        self.assertEqual([one["key"] for one in rest["changes"]], ["e", "f"])
        for read in (self.tail, self.http, self.python):
            self.assertEqual(read(0, 6)[-1].cursor, rest["to"], read)

    def test_a_deletion_that_was_compacted_since_the_snapshot_began_resets_the_reader(self) -> None:
        for key in "abc":
            self.put(key)
        cursors = {read: read(0, 2)[-1].cursor for read in (self.tail, self.http, self.python)}
        self.out("state", "rm", "a")
        self.out("compact")
        for read, cursor in cursors.items():
            self.assertIsNone(read(cursor, 1)[0].key, read)

    def test_a_reader_that_stopped_within_the_first_commit_is_reset(self) -> None:
        self.out("state", "rm", "start")
        self.call("/v1/group", {"entries": [{"op": "incr", "key": key} for key in "ab"]})
        cursors = {read: read(0, 1)[0].cursor for read in (self.tail, self.python)}
        cursors[self.http] = self.start_cursor.replace("@1", "@0")  # the id of `ready`
        self.out("state", "rm", "a")
        self.out("compact")
        self.put("c")
        for read, cursor in cursors.items():
            self.assertEqual([line.key for line in read(cursor, 2)], [None, "b"], read)

    def test_a_restore_resets_a_reader_that_has_skipped_the_restored_value(self) -> None:
        for key in "abc":
            self.put(key)
        self.out("snapshot", "save", "backup.wsnap", "--store", "store")
        whole = self.call("/v1/changes", {"since": 0})["to"]
        self.put("a", "lost")
        stopped = {read: read(self.start_cursor, 1)[0] for read in self.readers()}
        self.restore()
        for read, line in stopped.items():
            self.assertEqual((line.key, read(line.cursor, 1)[0].key), ("b", None), read)
            self.expect(5, "delta", "--since", line.cursor)
        self.assertEqual(self.json("delta", "--since", whole)["changes"], [])

    def test_the_pages_of_a_snapshot_start_over_after_a_restore(self) -> None:
        self.out("snapshot", "save", "backup.wsnap", "--store", "store")
        for key in "ab":
            self.put(key)
        cursor = self.mcp(0, 1)[-1].cursor
        self.restore()
        self.assertEqual([line.key for line in self.mcp(cursor, 2)], [None, "start"])

    def test_a_running_tail_is_reset_by_a_restore(self) -> None:
        self.out("snapshot", "save", "backup.wsnap", "--store", "store")
        tail = self.start("tail", "--from", self.start_cursor, "--coordinator", self.endpoint)
        self.put("lost")
        tail.wait_for("change", key="lost")
        self.restore()
        tail.wait_for("reset")
        tail.wait_for("change", key="start")

    def test_a_slow_python_reader_is_reset_before_its_cursor_passes_a_clear(self) -> None:
        with (mock.patch("waggle.changes.ChangeFeed.capacity", 4),
              waggle.Agent("ada", self.endpoint) as ada, ada.changes() as feed):
            for key in "ab":
                ada.clear(yes=True)
                ada.delta()
                ada.put(key, 1)
                ada.delta()
        self.assertEqual([(one.reset, one.key) for one in feed], [(True, ""), (False, "b")])


if __name__ == "__main__":
    program.main()
