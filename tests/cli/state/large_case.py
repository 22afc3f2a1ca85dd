"""Helpers for the tests of large and detached values."""

import json
import random
import signal
import subprocess

import program

MIB = 1 << 20


def noise(size, seed=0):
    """Bytes that no compression shortens."""
    return random.Random(seed).randbytes(size)


class LargeCase(program.Case):
    def file(self, name, data):
        (self.directory / name).write_bytes(data)
        return self.directory / name

    def put(self, key, data, *arguments):
        """Returns the revision."""
        return int(self.out("state", "put", key, "--file", self.file("input", data), *arguments))

    def assert_value(self, key, data, *arguments):
        got = self.expect(0, "state", "get", key, *arguments).bytes
        self.assertTrue(got == data, f"'{key}' has {len(got)} other bytes; expected {len(data)}")

    def refused(self, code, text, *arguments, **options):
        done = self.expect(code, *arguments, **options)
        self.assertIn(text, done.stderr)
        self.assertEqual(done.bytes, b"")

    def spawn(self, *arguments, **options):
        """A command whose input and output are bytes."""
        for stream in ("stdin", "stdout", "stderr"):
            options.setdefault(stream, subprocess.PIPE)
        process = self.enterContext(subprocess.Popen(
            [program.PROGRAM, *map(str, arguments)], cwd=self.directory,
            env=program.environment(HOME=self.directory, WAGGLE_COORDINATOR=self.endpoint),
            **options))
        self.addCleanup(process.kill)
        return process

    def stop(self, process):
        process.signal(signal.SIGTERM)
        self.assertEqual(process.wait(), 0, process.messages)

    def group_key(self, name):
        self.out("keys", "group", name, "--for", "secret/*", coordinator=False)
        return ("--group-key", name)

    def files_holding(self, data, place="coordinator"):
        """Looks for a part of the data that lies within one chunk."""
        place = self.directory / place
        found = []
        for file in [place] if place.is_file() else place.rglob("*"):
            try:
                if file.is_file() and data[1000:1064] in file.read_bytes():
                    found.append(file.name)
            except FileNotFoundError:
                pass
        return found

    def lines(self, *arguments):
        return [json.loads(line) for line in self.out(*arguments).splitlines()]
