"""Large and detached values, and tasks with large bodies and results."""

import asyncio
import contextlib
import hashlib
import io
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
from unittest import mock

import waggle
from program import MEMORY_FACTOR, PATIENCE, Case, main, without_quarantine
from proxy import NEAR, Proxy

MIB = 1 << 20
LARGE = random.Random(1).randbytes(3 * MIB + 17)
MEASURE_MEMORY = """
import resource, sys, waggle
endpoint, source, target = sys.argv[1:]
with waggle.Agent("ada", endpoint, timeout=60) as ada:
    ada.put("warm", 1)
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    ada.put_file("big", source)
    ada.get_file("big", target)
    print((resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before) >> 10)
"""


class HookedFile(io.BytesIO):
    """Calls the hook once, when a read or write passes 2 MiB."""

    def __init__(self, data, hook):
        super().__init__(data)
        self.hook = hook

    def read(self, size):
        self.note_position()
        return super().read(size)

    def write(self, data):
        self.note_position()
        return super().write(data)

    def note_position(self):
        if self.tell() >= 2 * MIB and self.hook:
            hook, self.hook = self.hook, None
            hook()


class Pipe:
    """Cannot seek, and returns short pieces."""

    def __init__(self, data):
        self.file = io.BytesIO(data)

    def read(self, size):
        return self.file.read(min(size, 50_000))


def break_file():
    raise OSError("the disk is gone")


class SwarmCase(Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve()
        self.data = self.directory / "ada"

    def join(self, name="ada", **options):
        options.setdefault("timeout", PATIENCE)
        return self.enterContext(waggle.Agent(name, self.endpoint, **options))

    def offline(self):
        return self.enterContext(waggle.Agent("ada", f"ipc://{self.directory}/nobody",
                                              data=self.data, offline=True))

    def assertSame(self, actual, expected):
        self.assertTrue(actual == expected, f"got {actual!r:.100}")


class LargeValuesTest(SwarmCase):
    def test_put_and_get_take_large_bytes_text_and_json(self):
        for ada in (self.join(), self.join("queued", data=self.data)):
            bob = self.join(f"reader-of-{ada.id}")
            for value in (LARGE, "é\n" * MIB, {"rows": list(range(300_000))}, LARGE[:MIB],
                          LARGE[:MIB + 1], ["\x01" * 200_000]):
                revision = ada.put("k", value).revision
                bob.get_record("k", at_least=revision)
                self.assertSame(ada.get("k"), value)
                self.assertSame(bob.get("k"), value)

    def test_files_and_paths_of_any_size_round_trip(self):
        ada = self.join()
        source, target = self.directory / "source", self.directory / "target"
        for data in (b"", b"small", LARGE):
            source.write_bytes(data)
            for file in (source, str(source), io.BytesIO(data), Pipe(data)):
                revision = ada.put_file("k", file, metadata={"name": "a.bin"}).revision
                record = ada.get_file("k", target)
                self.assertSame(target.read_bytes(), data)
                self.assertEqual(record.size, len(data))
                self.assertEqual((record.version, record.metadata), (revision, {"name": "a.bin"}))
        self.assertRaises(waggle.Conflict, ada.put_file, "k", source, if_absent=True)
        ada.put_file("k", io.BytesIO(b'{"b": 0.12345678901234567890123, "a": "\xc3\xa9"}'),
                     type="json")
        ada.get_file("k", target)
        self.assertEqual(target.read_text("utf-8"), '{"a":"é","b":0.12345678901234567890123}')

    def test_a_bad_file_or_key_is_an_error_and_changes_nothing(self):
        ada = self.join()
        huge, target = self.directory / "huge", self.directory / "target"
        with huge.open("wb") as file:
            file.truncate((1 << 30) + 1)
        for file in (self.directory / "absent", io.StringIO("text"), huge, 7,
                     HookedFile(LARGE, break_file)):
            self.assertRaises(waggle.Rejected, ada.put_file, "k", file)
        for key in (None, 7, ""):
            self.assertRaises(waggle.Rejected, ada.put, key, LARGE)
        self.assertRaises(waggle.WaggleError, ada.put_file, "k", HookedFile(LARGE, sys.exit))
        self.assertIsNone(ada.get("k"))
        target.write_text("earlier")
        self.assertRaises(waggle.NotFound, ada.get_file, "k", target)
        ada.incr("count")
        self.assertRaises(waggle.Rejected, ada.get_file, "count", target)
        self.assertEqual(target.read_text(), "earlier")
        self.assertEqual(list(self.directory.glob(".waggle-*")), [])
        ada.put("k", LARGE)
        self.assertRaisesRegex(OSError, "gone", ada.get_file, "k", HookedFile(b"", break_file))

    def test_later_calls_wait_for_an_upload_but_reads_of_other_keys_do_not(self):
        ada, release = self.join(), threading.Event()
        self.addCleanup(release.set)
        ada.put("other", 1)
        ada.put("k", "old")
        first = ada.nowait.put_file("k", HookedFile(LARGE, release.wait))
        marker = {"ready": True}
        second = ada.nowait.put("marker", marker)
        marker.clear()
        read = ada.nowait.get_record("k")
        self.assertEqual(ada.get("other"), 1)
        self.assertFalse(second.done() or read.done())
        release.set()
        self.assertSame(ada.get("k"), LARGE)
        self.assertLess(first.result().revision, second.result().revision)
        self.assertEqual((read.result().size, ada.get("marker")), (len(LARGE), {"ready": True}))

    def test_an_upload_may_take_longer_than_the_timeout(self):
        self.join(timeout=1).put_file("k", HookedFile(LARGE, lambda: time.sleep(1.5)))

    def test_a_read_waits_for_a_detached_value_as_long_as_the_agent_allows(self):
        self.join().put("k", "value", detach=True)
        bob = self.join("bob", timeout=60)
        self.server.signal(signal.SIGSTOP)
        threading.Timer(11, self.server.signal, [signal.SIGCONT]).start()
        self.assertEqual(bob.get("k"), "value")

    def test_a_group_commits_large_and_detached_values_together(self):
        ada = self.join()
        with ada.pipeline(atomic=True) as batch:
            batch.put_file("a", io.BytesIO(LARGE))
            batch.put("b", "x" * 2 * MIB)
            batch.put("c", [1], detach=True)
        self.assertEqual(len({one["version"] for one in ada.list_records().records}), 1)
        values = ada.get_all()
        self.assertEqual((values["a"].size, values["b"].type, values["c"]),
                         (len(LARGE), "text", [1]))

    def test_a_change_carries_a_stub_and_a_read_the_value(self):
        ada, bob = self.join(), self.join("bob")
        with bob.changes(timeout=PATIENCE) as changes:
            for value in ({"n": 1}, {"n": 2}):
                ada.put("k", value, detach=True)
                stub = next(changes).value
                self.assertEqual(stub, waggle.Detached("json", 7, stub.hash))
                self.assertEqual([bob.get("k"), bob.get("k")], [value, value])
            self.assertRaisesRegex(waggle.Rejected, "Detached", bob.put, "copy", stub)
            bob.update("k", lambda value: {"n": value["n"] + 1})
            self.assertIsInstance(next(changes).value, waggle.Detached)
        self.assertEqual(bob.get("k"), {"n": 3})

    def test_update_reads_and_writes_a_large_value(self):
        ada = self.join()
        ada.put("k", {"text": "x" * 2 * MIB})
        ada.update("k", lambda value: {**value, "n": 1})
        self.assertSame(ada.get("k"), {"text": "x" * 2 * MIB, "n": 1})

    def test_ctrl_c_stops_a_transfer(self):
        def interrupt():
            os.kill(os.getpid(), signal.SIGINT)
            interrupted.wait(PATIENCE)

        ada = self.join()
        ada.put("k", LARGE)
        for transfer, data in ((ada.put_file, bytes(8 * MIB)), (ada.get_file, b"")):
            interrupted, file = threading.Event(), HookedFile(data, interrupt)
            self.assertRaises(KeyboardInterrupt, transfer, "k", file)
            interrupted.set()
            self.assertSame(ada.get("k"), LARGE)
            self.assertLess(file.tell(), 3 * MIB)

    def test_the_event_loop_runs_during_a_transfer_and_cancels_it(self):
        async def run():
            async with waggle.AsyncAgent("ada", self.endpoint, timeout=PATIENCE) as ada:
                await asyncio.gather(ada.put("k", "x" * 2 * MIB), ada.put("k", "last"))
                self.assertEqual(await ada.get("k"), "last")
                await ada.put("k", LARGE)
                for transfer, data in ((ada.put_file, bytes(8 * MIB)), (ada.get_file, b"")):
                    halfway = threading.Barrier(2, timeout=PATIENCE)
                    file = HookedFile(data, lambda: (halfway.wait(), halfway.wait()))
                    task = asyncio.create_task(transfer("k", file))
                    await asyncio.to_thread(halfway.wait)
                    task.cancel()
                    await asyncio.wait([task])
                    await asyncio.to_thread(halfway.wait)
                    self.assertSame(await ada.get("k"), LARGE)
                    self.assertLess(file.tell(), 3 * MIB)
                with self.assertRaises(waggle.Rejected):
                    await ada.put_file("k", self.directory / "absent")

        asyncio.run(run())

    def test_an_interrupted_upload_resumes(self):
        proxy = Proxy(NEAR, "127.0.0.1", [int(self.endpoint.rpartition(":")[2])])
        self.addCleanup(proxy.close)
        self.endpoint = self.endpoint.replace("127.0.0.1", NEAR)
        ada = self.join()
        self.assertRaises(waggle.Rejected, ada.put_file, "k", HookedFile(LARGE, break_file))
        ada.put_file("k", io.BytesIO(LARGE))
        self.assertLess(proxy.passed, len(LARGE) + MIB)
        self.assertSame(ada.get("k"), LARGE)

    def test_an_upload_rewinds_its_file_if_the_interrupted_one_differed(self):
        ada = self.join()
        self.assertRaises(waggle.Rejected, ada.put_file, "k", HookedFile(LARGE, break_file))
        changed = LARGE[:MIB] + bytes(2 * MIB)
        file = io.BytesIO(b"header" + changed)
        file.seek(len(b"header"))
        ada.put_file("k", file)
        self.assertSame(ada.get("k"), changed)

    def test_a_value_that_was_queued_offline_is_sent_after_a_restart(self):
        with self.offline() as ada:
            ada.nowait.put_file("k", io.BytesIO(LARGE))
            ada.nowait.put("ready", True)
        with self.offline() as ada:
            self.assertSame(ada.get("k"), LARGE)
        bob = self.join("bob")
        with bob.changes(timeout=PATIENCE) as changes:
            self.join(data=self.data)
            self.assertEqual([next(changes).key, next(changes).key], ["k", "ready"])
        self.assertSame(bob.get("k"), LARGE)

    def test_a_queued_value_waits_for_room_unless_it_can_never_fit(self):
        self.server.end()
        self.serve(config='[limits]\ndetached_bytes_max = "4MiB"\n')
        ada, bob = self.join(data=self.data), self.join("bob")
        self.assertRaisesRegex(waggle.Rejected, "may have only", ada.put, "k", LARGE + LARGE)
        bob.put("first", LARGE)
        ada.nowait.put("k", LARGE)
        self.until(lambda: "detached_bytes_max" in str(ada._session.link), "the delay")
        bob.put("small", bytes(MIB // 2), detach=True)
        bob.delete("first")
        bob.get_record("k", at_least=ada.put("end", 1).revision)
        self.assertSame(bob.get("k"), LARGE)

    def test_the_uploads_of_refused_puts_do_not_fill_the_quota(self):
        self.server.end()
        self.serve(config='[limits]\ndetached_bytes_max = "7MiB"\n')
        ada = self.join()
        ada.put("k", LARGE)
        for start in (b"a", b"b", b"c"):
            self.assertRaises(waggle.Conflict, ada.put, "k", start + LARGE, if_absent=True)
        ada.put("other", LARGE)
        self.assertSame(ada.get("k"), LARGE)

    def test_a_file_that_changes_during_its_upload_is_refused(self):
        class Shrinking(io.BufferedReader):
            def read(self, size):
                if self.tell() >= 2 * MIB:
                    os.truncate(self.name, 0)
                return super().read(size)

        ada, path = self.join(), self.directory / "file"
        path.write_bytes(LARGE)
        with Shrinking(io.FileIO(path)) as file:
            self.assertRaisesRegex(waggle.Rejected, "changed while", ada.put_file, "k", file)
        self.assertIsNone(ada.get("k"))

    def test_a_large_value_that_is_not_of_its_type_is_a_clear_error(self):
        ada = self.join()
        for kind in ("text", "json"):
            with self.assertRaisesRegex(waggle.Rejected, "UTF-8"):
                ada.put_file(kind, io.BytesIO(LARGE), type=kind)
            self.assertIsNone(ada.get(kind))

    def test_many_abandoned_uploads_do_not_block_a_key(self):
        ada = self.join()
        for number in range(10):
            start = LARGE[:MIB] + bytes([number])
            with self.assertRaisesRegex(waggle.Rejected, "the disk is gone"):
                ada.put_file("k", HookedFile(start + LARGE, break_file))
        ada.put("k", LARGE)
        self.assertSame(ada.get("k"), LARGE)

    def test_an_uncached_value_is_a_clear_error_offline(self):
        bob = self.join("bob")
        bob.put("large", LARGE)
        bob.put("cached", "kept", detach=True)
        revision = bob.put("small", "text", detach=True).revision
        with self.join(data=self.data) as ada:
            ada.get_record("cached", at_least=revision)
        ada = self.offline()
        self.assertEqual(ada.get("cached"), "kept")
        for key in ("small", "large"):
            self.assertRaisesRegex(waggle.Unavailable, f"'{key}' is detached.*connection",
                                   ada.get, key)

    def test_only_the_group_reads_a_sealed_value(self):
        key = self.directory / "team.group"
        self.out("keys", "group", key, "--for", "secret/*", coordinator=False)
        ada, bob = self.join(group_keys=[key]), self.join("bob", group_keys=[key])
        eve = self.join("eve")
        for value in (LARGE, "x" * MIB, {"text": "x" * 2 * MIB}):
            revision = ada.put("secret/k", value).revision
            for agent in (bob, eve):
                self.assertEqual(agent.get_record("secret/k", at_least=revision).type, "sealed")
            self.assertSame(bob.get("secret/k"), value)
            self.assertRaises(waggle.Denied, eve.get, "secret/k")
        revision = ada.put("secret/k", "small", detach=True).revision
        self.assertEqual(bob.get_record("secret/k", at_least=revision).value, "small")

    @without_quarantine
    def test_a_file_is_streamed_with_bounded_memory(self):
        source, target = self.directory / "source", self.directory / "target"
        with source.open("wb") as file:
            for _ in range(40):
                file.write(LARGE)
        grown = subprocess.check_output(
            [sys.executable, "-c", MEASURE_MEMORY, self.endpoint, source, target], timeout=PATIENCE)
        self.assertLess(int(grown), MEMORY_FACTOR * 48)
        with source.open("rb") as sent, target.open("rb") as received:
            self.assertEqual(hashlib.file_digest(sent, "sha1").digest(),
                             hashlib.file_digest(received, "sha1").digest())


class HeldPutsTest(SwarmCase):
    def hold_calls(self, agent, key="first", **options):
        """Starts an upload that waits for the returned event."""
        release = threading.Event()
        self.addCleanup(release.set)
        return release, agent.nowait.put_file(key, HookedFile(LARGE, release.wait), **options)

    def test_a_change_after_the_call_fails_the_conditions_of_held_writes(self):
        ada, bob = self.join(), self.join("bob")
        ada.put("large", 1)
        ada.incr("count")
        ada.get("count")
        release, first = self.hold_calls(ada, "large", if_unchanged=True)
        ada.nowait.claim("other")
        writes = [first, ada.nowait.put("unread", LARGE, if_unchanged=True),
                  ada.nowait.incr("count", if_unchanged=True)]
        with ada.changes(timeout=PATIENCE) as changes:
            bob.delta()
            bob.put("large", 2)
            bob.put("unread", 2)
            last = bob.incr("count").revision
            next(change for change in changes if change.version == last)
        later = ada.nowait.put("large", 3, if_unchanged=True)
        release.set()
        self.assertEqual([type(one.exception(PATIENCE)) for one in writes], [waggle.Conflict] * 3)
        self.assertTrue(later.result(PATIENCE).changed)

    def test_puts_without_a_connection_share_one_wait(self):
        ada = self.join(timeout=2)
        self.server.end()
        self.until(lambda: not ada.connected, "the loss of the link")
        puts = [ada.nowait.put(key, LARGE) for key in "ab"]
        self.assertRaisesRegex(waggle.Unavailable, "needs a connection", puts[0].result, PATIENCE)
        self.assertRaisesRegex(waggle.Unavailable, "agent is offline", puts[1].result, PATIENCE)

    def test_a_catch_up_includes_the_put_before_it(self):
        ada = self.join()
        ada.put("k", "old")
        release, _ = self.hold_calls(ada, "k")
        with ada.changes("k", since=0, timeout=PATIENCE) as changes:
            release.set()
            self.assertEqual(next(changes).record.get("size"), len(LARGE))

    def test_the_puts_of_one_key_keep_their_order(self):
        ada = self.join()
        release, _ = self.hold_calls(ada, "k")
        ada.nowait.put("k", LARGE[1:], if_unchanged=True)
        release.set()
        with ada.pipeline() as batch:
            for value in (1, LARGE[2:], 2, LARGE[3:]):
                batch.put("k", value, if_unchanged=True)
        self.assertSame(self.join("bob").get("k"), LARGE[3:])

    def test_a_held_put_has_the_timestamp_of_its_call(self):
        ada = self.join()
        release, oldest = self.hold_calls(ada, "k")
        older = ada.nowait.put("k", "older")
        ada.get("other")  # the agent has noted the calls
        self.out("state", "put", "k", "newer")
        release.set()
        self.assertRaises(waggle.Conflict, oldest.result, PATIENCE)
        self.assertRaises(waggle.Conflict, older.result, PATIENCE)
        self.assertEqual(self.out("state", "get", "k"), "newer")

    def test_a_held_put_follows_the_agents_own_round_and_patch(self):
        ada = self.join()
        self.join("bob").offer("round", "offered")
        release, _ = self.hold_calls(ada)
        ada.nowait.sync("round")
        ada.nowait.patch("patch", {"a": 1})
        puts = [ada.nowait.put(key, "last", if_unchanged=True) for key in ("round", "patch")]
        release.set()
        self.assertTrue(all(put.result(PATIENCE).changed for put in puts))

    def test_a_pipeline_puts_the_same_value_again(self):
        ada = self.join()
        with ada.pipeline() as batch:
            batch.put("k", LARGE)
            batch.delete("k")
            batch.sync("k")  # the next put is then in a later group of commits
            batch.put("k", LARGE)
        self.assertSame(self.join("bob").get("k"), LARGE)

    def test_a_file_counts_as_it_was_at_the_call(self):
        ada, path, buffer = self.offline(), self.directory / "frame", io.BytesIO()
        release, _ = self.hold_calls(ada)
        frames = [b"small", LARGE, LARGE[::-1]]
        with tempfile.NamedTemporaryFile(dir=self.directory) as reused:
            for number, frame in enumerate(frames):
                path.write_bytes(frame)
                for file in (buffer, reused):
                    file.seek(0)
                    file.write(frame)
                    file.seek(0)
                with path.open("rb") as closed:
                    for kind, file in enumerate((path, closed, buffer, reused)):
                        ada.nowait.put_file(f"{kind}/{number}", file)
        release.set()
        for kind in range(4):
            self.assertSame([ada.get(f"{kind}/{number}") for number in range(3)], frames)

    @mock.patch("waggle._sources._COPIED_FILE_BYTES", 0)
    def test_a_file_that_is_not_copied_may_be_replaced_but_not_rewritten(self):
        ada, path = self.join(), self.directory / "file"
        release, _ = self.hold_calls(ada)
        path.write_bytes(b"old")
        replaced = ada.nowait.put_file("replaced", path)
        path.unlink()
        path.write_bytes(b"new")
        open_before = len(os.listdir("/proc/self/fd"))
        rewritten = [ada.nowait.put_file("rewritten", path) for _ in range(200)]
        self.assertLess(len(os.listdir("/proc/self/fd")) - open_before, 100)
        path.write_bytes(b"odd")
        release.set()
        replaced.result(PATIENCE)
        for put in rewritten:
            self.assertRaisesRegex(waggle.Rejected, "changed while", put.result, PATIENCE)
        self.assertEqual(ada.get_all("re*"), {"replaced": b"old"})


class ReadingTest(SwarmCase):
    def test_the_cache_keeps_the_values_that_were_used_last(self):
        def cached(agent):
            for key, value in values.items():
                with contextlib.suppress(waggle.Unavailable):
                    self.assertSame(agent.get(key), value)
                    yield key

        values = {key: key.encode() + LARGE * 3 for key in ("read", "old", "gone", "new", "own")}
        values["small"] = "text"
        agents = [self.join(data=self.data), self.join("cat")]
        bob = self.join("bob")
        for key, value in values.items():
            bob.put(key, value, detach=True)
        for agent in agents:
            agent.delta()
            for key in ("small", "read", "old", "read", "gone", "new"):
                agent.get(key)
        bob.delete("gone")
        del values["gone"]
        values["own"] += b"!"
        for agent in agents:
            agent.delta()
            agent.put("own", values["own"])
        self.server.end()
        for agent in agents:
            self.until(lambda agent=agent: not agent.connected, "the loss of the link")
            self.assertEqual(list(cached(agent)), ["read", "new", "own", "small"])
            agent.close()
        self.assertEqual(list(cached(self.offline())), ["read", "new", "own", "small"])

    def test_a_download_that_fails_does_not_count_as_received(self):
        ada = self.join()
        ada.put("k", "old")
        self.join("bob").put("k", LARGE)
        ada.delta()
        self.assertRaises(OSError, ada.get_file, "k", HookedFile(b"", break_file))
        self.assertRaises(waggle.Conflict, ada.put, "k", "older", if_unchanged=True)

    def test_a_read_starts_again_if_its_version_is_gone(self):
        bob = self.join("bob")
        for key in ("get", "file"):
            bob.put(key, LARGE)
        ada, cat = (self.join(name, interval=waggle.Interval(sync_every="1h")) for name in "ac")
        for key in ("get", "file"):
            self.out("state", "rm", key, "--purge", "--wait")
            self.out("state", "put", key, "newer")
        self.assertEqual(ada.get("get"), "newer")
        cat.get_file("file", copy := io.BytesIO())
        self.assertEqual(copy.getvalue(), b"newer")

    def test_a_catch_up_stays_one_page_ahead_of_its_reader(self):
        ada, bob = self.join(), self.join("bob")
        for number in range(16):
            bob.put(f"k/{number}", "a" * 900_000, detach=True)
        with ada.changes("k/?", since=0, timeout=PATIENCE) as changes:
            last = [next(changes) for _ in range(10)][-1]
        self.assertEqual((last.key, ada.delta_sync(last.cursor).changes), ("k/9", []))
        bob.put("k/deleted", 1)
        bob.delete("k/deleted")
        with ada.changes("k/*", since=0, timeout=PATIENCE) as changes:
            self.assertEqual(next(changes).key, "k/0")
            bob.put("k/15", "replaced")
            bob.delete("k/0")
            self.assertEqual([len(next(changes).value or "") for _ in range(16)],
                             [900_000] * 14 + [8, 0])
            bob.put("k/live", 1)
            self.assertEqual(next(changes).key, "k/live")


class EmbeddedTest(Case):
    def test_the_client_and_the_synchronizer_read_whole_values(self):
        coordinator = waggle.SwarmCoordinator(detach=["doc/"])
        synchronizer = self.enterContext(waggle.StateSynchronizer(coordinator))
        client, copy = coordinator.client(), io.BytesIO()
        client.put_file("k", io.BytesIO(LARGE))
        client.get_file("k", copy)
        self.assertTrue(copy.getvalue() == LARGE == synchronizer.get_state("default", "k").value)
        self.assertTrue(
            synchronizer.memory.retrieve("default", "synchronized_state", "k")["value"] == LARGE)
        self.assertEqual(synchronizer.delta_sync("default", 0)[0].value.size, len(LARGE))
        with self.assertRaises(waggle.Conflict) as raised:
            client.put("k", "x" * 2 * MIB, if_absent=True)
        self.assertEqual(waggle.value_of(raised.exception.reply["committed"]).size, len(LARGE))
        with waggle.Agent("ada", coordinator) as ada, ada.changes(timeout=PATIENCE) as changes:
            client.put("doc/a", "text")
            self.assertEqual((next(changes).value.size, ada.get("doc/a")), (4, "text"))


class LargeTasksTest(SwarmCase):
    def test_a_task_gets_the_results_of_twenty_large_dependencies(self):
        def work(task):
            if task.id != "sum":
                return task.body.upper()
            return {id: hashlib.sha1(text.encode()).hexdigest()
                    for id, text in task.results.items()}

        ada, bob = self.join(), self.join("bob")
        bodies = {f"t{n}": chr(ord("a") + n) * 200_000 for n in range(20)}
        with bob.changes("~task/t0", timeout=PATIENCE) as changes:
            for id, body in bodies.items():
                ada.task_add("shout", task_id=id, body=body)
            self.assertEqual(next(changes).value["body"].size, 200_002)
        ada.task_add("sum", task_id="sum", after=list(bodies))
        self.assertEqual(bob.work(work, workers=3), {"done": 21})
        self.assertEqual(ada.task_wait("sum").tasks[0]["result"],
                         {id: hashlib.sha1(body.upper().encode()).hexdigest()
                          for id, body in bodies.items()})
        self.assertSame([task["result"] for task in ada.task_wait(list(bodies)).tasks],
                        [body.upper() for body in bodies.values()])

    def test_an_agent_reads_offline_the_tasks_that_it_added_or_holds(self):
        def check(agent):
            for id in ("added", "held"):
                self.assertSame(agent.get(f"~task/{id}")["body"], id * 10_000)
            self.assertRaisesRegex(waggle.Unavailable, "detached", agent.get, "~task/other")

        with self.join("bob") as bob:
            for id in ("held", "other"):
                bob.task_add(id, task_id=id, body=id * 10_000)
        with self.join(data=self.data) as ada:
            ada.task_claim(of="held")
            ada.task_add("added", task_id="added", body="added" * 10_000)
            ada.get_record("any", at_least=ada.put("any", 1).revision)
            self.server.end()
            self.until(lambda: not ada.connected, "the loss of the link")
            check(ada)
        check(self.offline())


if __name__ == "__main__":
    main()
