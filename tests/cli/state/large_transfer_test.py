"""`state put` and `state get` stream large values, and survive interruptions."""

import json
import os
import pathlib
import pty
import re
import signal
import time

import program
from large_case import MIB, LargeCase, noise

DATA = noise(3 * MIB + 17)


def bytes_moved(process, field):
    """The bytes that a running process has read ("rchar") or written ("wchar")."""
    with open(f"/proc/{process.pid}/io") as counts:
        return next(int(line.split()[1]) for line in counts if line.startswith(field))


class Transfers(LargeCase):
    def test_values_around_each_boundary_come_back_unchanged(self):
        self.serve()
        for size in (0, MIB // 4, MIB, MIB + 1, 2 * MIB, len(DATA)):
            self.put("file", DATA[:size])
            self.assert_value("file", DATA[:size])
            self.out("state", "put", "pipe", input=DATA[:size])
            self.out("state", "get", "pipe", "--output", "copy")
            self.assertTrue((self.directory / "copy").read_bytes() == DATA[:size])
        self.assertEqual(list(self.directory.glob("*.partial")), [])

    def test_listings_show_size_and_hash(self):
        self.serve()
        self.put("raw", b"a" * 2 * MIB, "--type", "bytes")
        self.put("text", b"a" * 2 * MIB, "--type", "text")
        raw = self.json("state", "get", "raw")
        self.assertEqual((raw["type"], raw["size"]), ("bytes", 2 * MIB))
        self.assertFalse({"value", "base64"} & raw.keys())
        self.assertEqual(self.json("state", "get", "text")["type"], "text")
        self.assertEqual(self.out("state", "ls"), "raw\ntext\n")
        self.assertRegex(self.out("state", "ls", "--long"), rf"raw .*MiB, hash {raw['hash']}")

    def test_a_file_or_pipe_is_text_if_all_of_it_is_utf8(self):
        self.serve()
        text = "€".encode() * MIB
        for kind, data in (("text", text), ("bytes", text[:-1]), ("bytes", text + DATA)):
            self.put("file", data)
            self.out("state", "put", "pipe", input=data)
            for key in ("file", "pipe"):
                self.assertEqual(self.json("state", "get", key)["type"], kind)
                self.assert_value(key, data)

    def test_output_keeps_the_mode_of_its_file_and_a_dash_prints(self):
        self.serve()
        for text in ("small", "large" * MIB):
            self.put("k", text.encode())
            self.assertTrue(self.out("state", "get", "k", "--output", "-") == text)
            for mode in (0o666, 0o400, 0o775):
                copy = self.file(f"{mode}-{len(text)}".ljust(255, "x"), b"")
                copy.chmod(mode)
                self.out("state", "get", "k", "--output", copy)
                self.assertEqual(copy.stat().st_mode & 0o777, mode)
        self.assertFalse((self.directory / "-").exists())

    def test_a_value_beyond_a_limit_is_refused_before_any_of_it_is_stored(self):
        for setting, mib in (("value_bytes", 1), ("value_bytes", 2), ("detached_bytes_max", 2)):
            server = self.serve(config=f'[limits]\n{setting} = "{mib}MiB"\n')
            self.put("k", DATA[:mib * MIB])
            self.out("state", "rm", "k")
            before = self.counter("store_bytes_committed")
            put = self.waggle("state", "put", "k", "--file", self.file("big", DATA[:mib * MIB + 1]),
                              patient=True)
            self.assertIn(f"limits.{setting}", put.stderr)
            self.assertLess(self.counter("store_bytes_committed") - before, MIB // 4)
            self.assertIn(f"limits.{setting}",
                          self.waggle("state", "put", "k", input=DATA, patient=True).stderr)
            self.expect(3, "state", "get", "k")
            server.end()

    def test_tail_catches_up_no_further_than_its_reader(self):
        self.serve()
        for number in range(12):
            self.put(f"k/{number}", b"a" * MIB, "--detach")
        tail = self.spawn("tail", "--from", 0, "--count", 13)
        first = tail.stdout.read(1)
        self.out("state", "put", "k/11", "replaced")
        self.out("state", "rm", "k/0")
        changes = list(map(json.loads, (first + tail.stdout.read()).splitlines()))[:-1]
        self.assertEqual([(one["key"], len(one.get("value", ""))) for one in changes],
                         [(f"k/{number}", MIB) for number in range(11)] + [("k/11", 8), ("k/0", 0)])

    def test_what_cannot_work_is_refused_before_any_upload(self):
        self.serve()
        with open(self.directory / "huge", "wb") as huge:
            huge.truncate((1 << 30) + 1)
        self.refused(1, "1 GiB", "state", "put", "k", "--file", "huge")
        big = self.file("big", DATA)
        for words in (["--field", "a"], ["--beside"], ["--ephemeral"]):
            self.refused(1, "limit for a field", "state", "put", "k", "--file", big, *words)
        self.refused(2, "excludes", "state", "put", "k", "--file", big, "--if-absent",
                     "--if-version", 1)
        self.assertLess(self.counter("store_bytes_committed"), MIB // 4)

    def test_a_read_that_cannot_give_the_value_prints_nothing(self):
        self.serve()
        self.put("k", b'{"a":"%s"}' % (b"a" * MIB), "--type", "json")
        self.refused(1, "--field", "state", "get", "k", "--field", "a")
        self.refused(1, "--field", "state", "get", "k", "--field", "a", "--json")
        self.refused(2, "--json", "state", "get", "k", "--output", "copy", "--json")
        os.mkfifo(self.directory / "fifo")
        self.refused(1, "not a regular file", "state", "get", "k", "--output", "fifo")
        self.refused(1, "cannot write", "state", "get", "k", "--output", "nowhere/copy")
        self.refused(3, "no key", "state", "get", "absent", "--output", "copy")
        self.assertFalse((self.directory / "copy").exists())

    @program.long_tier
    @program.without_quarantine
    def test_memory_does_not_grow_with_the_value(self):
        self.serve()
        with open(self.directory / "big", "wb") as big:
            for _ in range(32):
                big.write(DATA)
        idle = self.peak_of("claim", "run", "idle", "--", "sleep", "1")
        most = idle + program.MEMORY_FACTOR * 32 * MIB
        for words in (["put", "k", "--file", "big"], ["get", "k"], ["export"]):
            with open(self.directory / "out", "wb") as out:
                self.assertLess(self.peak_of("state", *words, stdout=out), most, words)
        self.assertFalse(self.json("status")["counters"].get("over_limit_answers"))
        self.assertLess(self.peak_of("state", "import", "out", "--swarm", "copy"), most)

    def peak_of(self, *arguments, **options):
        process = self.spawn(*arguments, **options)
        deadline, peak = time.monotonic() + program.PATIENCE, 0
        # getrusage() would include this test's own memory, from before the exec.
        while process.poll() is None:
            self.assertLess(time.monotonic(), deadline)
            status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
            if found := re.search(r"VmHWM:\s*(\d+) kB", status):
                peak = int(found[1]) * 1024
            time.sleep(0.01)
        self.assertEqual(process.returncode, 0, process.stderr.read())
        return peak

    def test_a_terminal_shows_the_progress(self):
        self.serve()
        for verb, words in ((b"sending: ", ["put", "k", "--file", self.file("big", DATA)]),
                            (b"receiving: ", ["get", "k", "--output", "copy"])):
            ours, theirs = pty.openpty()
            self.addCleanup(os.close, ours)
            self.addCleanup(os.close, theirs)
            self.assertEqual(self.spawn("state", *words, stderr=theirs).wait(program.PATIENCE), 0)
            self.assertIn(verb, os.read(ours, 4096))


class Interruptions(LargeCase):
    data = DATA * program.by_tier(10, 20)

    def suspend_after(self, process, field, size):
        """Lets the process run in short steps until it has moved that many bytes."""
        deadline = time.monotonic() + program.PATIENCE
        while bytes_moved(process, field) < size:
            self.assertLess(time.monotonic(), deadline)
            process.send_signal(signal.SIGCONT)
            time.sleep(0.002)
            process.send_signal(signal.SIGSTOP)
        self.assertIsNone(process.poll())

    def half_uploaded(self):
        put = self.spawn("state", "put", "k", "--file", self.file("big", self.data),
                         "--timeout", program.REQUEST_TIMEOUT)
        self.suspend_after(put, "rchar", len(self.data) // 2)
        return put

    def half_downloaded(self, *arguments):
        self.put("k", self.data)
        get = self.spawn("state", "get", "k", "--output", "copy", *arguments)
        self.suspend_after(get, "wchar", len(self.data) // 2)
        return get

    def assert_traffic(self, counter, most, *arguments):
        before = self.counter(counter)
        self.out(*arguments)
        self.assertLess(self.counter(counter) - before, most)

    def assert_copy(self):
        self.assertTrue((self.directory / "copy").read_bytes() == self.data)
        self.assertEqual(list(self.directory.glob("*.partial")), [])

    def test_a_killed_upload_sends_only_the_rest(self):
        self.serve()
        self.half_uploaded().kill()
        self.expect(3, "state", "get", "k")
        self.assert_traffic("transport_bytes_in", 0.7 * len(self.data),
                            "state", "put", "k", "--file", "big")
        self.assert_value("k", self.data)

    def test_a_file_that_changed_since_the_interruption_is_sent_whole(self):
        self.serve()
        self.half_uploaded().kill()
        changed = self.data[:5 * MIB] + b"changed" + self.data[5 * MIB + 7:]
        self.put("k", changed)
        self.assert_value("k", changed)

    def test_a_file_that_changes_during_its_upload_is_refused(self):
        self.serve()
        put = self.half_uploaded()
        os.truncate(self.directory / "big", MIB)
        put.send_signal(signal.SIGCONT)
        self.assertEqual(put.wait(program.PATIENCE), 1)
        self.assertIn(b"changed while", put.stderr.read())
        self.expect(3, "state", "get", "k")

    def test_a_second_download_to_the_same_file_is_refused(self):
        self.serve()
        get = self.half_downloaded()
        self.refused(1, "another process", "state", "get", "k", "--output", "copy")
        get.send_signal(signal.SIGCONT)
        self.assertEqual(get.wait(program.PATIENCE), 0)
        self.assert_copy()

    def test_an_upload_outlasts_a_killed_coordinator(self):
        coordinator = self.serve()
        put = self.half_uploaded()
        put.send_signal(signal.SIGCONT)
        coordinator.end()
        self.serve(listen=self.endpoint)
        self.assertEqual(put.wait(program.PATIENCE), 0, put.stderr.read())
        self.assert_value("k", self.data)

    def test_a_download_fails_with_its_coordinator_and_then_fetches_only_the_rest(self):
        coordinator = self.serve()
        self.file("copy", b"earlier")
        get = self.half_downloaded("--timeout", program.BRIEF_TIMEOUT)
        coordinator.end()
        get.send_signal(signal.SIGCONT)
        self.assertNotEqual(get.wait(program.PATIENCE), 0)
        self.assertEqual((self.directory / "copy").read_bytes(), b"earlier")
        self.serve()
        self.assert_traffic("transport_bytes_out", 0.7 * len(self.data),
                            "state", "get", "k", "--output", "copy")
        self.assert_copy()

    def test_a_download_to_a_pipe_fails_with_its_coordinator(self):
        coordinator = self.serve()
        self.put("k", self.data)
        get = self.spawn("state", "get", "k", "--timeout", program.BRIEF_TIMEOUT)
        start = get.stdout.read(MIB)
        coordinator.end()
        self.assertTrue(self.data.startswith(start + get.stdout.read()))
        self.assertNotEqual(get.wait(program.PATIENCE), 0)

    def test_a_damaged_partial_file_is_downloaded_again(self):
        self.serve()
        get = self.half_downloaded()
        get.kill()
        get.wait(program.PATIENCE)
        [partial] = self.directory.glob("copy.*.partial")
        with open(partial, "r+b") as file:
            file.write(b"damage")
        self.out("state", "get", "k", "--output", "copy")
        self.assert_copy()


class AgentFiles(LargeCase):
    def test_an_agent_puts_and_gets_files_in_the_order_of_its_lines(self):
        self.serve()
        for name, arguments in (("ada", []), ("bob", ["--data", self.directory / "bob"])):
            agent = self.attached_agent(name, *arguments)
            for data in (DATA, b"small"):
                key = f"{name}/{len(data)}"
                agent.send({"op": "put", "key": key, "file": str(self.file("in", data)), "id": key},
                           {"op": "get", "key": key, "file": "out", "id": key})
                self.assertEqual(agent.wait_for("value", again=True, id=key)["file"], "out")
                self.assertTrue((self.directory / "out").read_bytes() == data)
                self.assertTrue(agent.wait_for("settled", again=True, id=key)["ok"])
                self.assert_value(key, data)
            self.assertEqual(agent.ask(op="get", key=f"{name}/{len(DATA)}")["size"], len(DATA))

    def test_an_offline_agent_queues_a_file_in_its_data_directory(self):
        self.file("in", DATA)
        self.expect(0, "agent", "run", "--id", "ada", "--data", "ada", "--drain", "0s",
                    "--coordinator", f"ipc://{self.directory}/nobody",
                    input='{"op":"put","key":"k","file":"in"}\n')
        (self.directory / "in").unlink()
        self.serve()
        self.assertTrue(self.agent("ada", "--data", "ada").wait_for("settled", earlier=True)["ok"])
        self.assert_value("k", DATA)

    def test_invalid_file_calls_get_an_error(self):
        self.serve()
        self.out("state", "incr", "count")
        self.file("in", DATA)
        agent = self.attached_agent("ada")
        for text, call in (
                ("not a regular file", {"op": "put", "key": "k", "file": "-"}),
                ("not a regular file", {"op": "put", "key": "k", "file": "absent"}),
                ("a string", {"op": "put", "key": "k", "file": 1}),
                ("excludes", {"op": "put", "key": "k", "file": "in", "value": "v"}),
                ("excludes", {"op": "get", "keys": ["k"], "file": "out"}),
                ("counter", {"op": "get", "key": "count", "file": "out"}),
                ('no field "file"', {"op": "patch", "key": "k", "file": "in"})):
            self.assertIn(text, agent.ask(**call)["text"])
        self.assertFalse(agent.ask(op="get", key="k", file="out")["exists"])
        self.assertFalse((self.directory / "out").exists())

    def test_mcp_and_http_cannot_name_a_file(self):
        for topic in (["operations", "--json"], ["openapi"]):
            self.assertNotIn('"file"', self.out("reference", *topic))


if __name__ == "__main__":
    program.main()
