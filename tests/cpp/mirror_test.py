"""The example that keeps a copy of a running coordinator's swarm."""

import os
import shlex
import shutil
import time

import program


class MirrorTest(program.Case):
    def mirror(self):
        return self.start(self.endpoint, "default", "copy", program=os.environ["WAGGLE_MIRROR"])

    def report_of(self, mirror):
        return mirror.out.next(time.monotonic() + program.PATIENCE).strip()

    def copy(self):
        words = shlex.split((self.directory / "copy").read_text())[2:]
        return dict(zip(words[::2], words[1::2]))

    def test_it_follows_from_its_cursor_through_a_restart_and_a_restore(self):
        server = self.serve()
        for key in "abc":
            self.out("state", "put", key, "old")
        self.out("snapshot", "save", "saved", "--store", "coordinator", coordinator=False)
        mirror = self.mirror()
        self.assertEqual(self.report_of(mirror), "snapshot: 3 changed, 3 in the copy")
        mirror.end()

        self.out("state", "rm", "a")
        mirror = self.mirror()
        self.assertEqual(self.report_of(mirror), "delta: 1 changed, 2 in the copy")
        server.end()
        server = self.serve(listen=self.endpoint)
        self.out("state", "put", "d", "new")
        self.assertEqual(self.report_of(mirror), "delta: 1 changed, 3 in the copy")
        self.assertEqual(self.copy(), {"b": "old", "c": "old", "d": "new"})

        server.end()
        shutil.rmtree(self.directory / "coordinator")
        self.out("snapshot", "restore", "saved", "--store", "coordinator", coordinator=False)
        self.serve(listen=self.endpoint)
        self.assertEqual(self.report_of(mirror), "snapshot: 3 changed, 3 in the copy")
        self.assertEqual(self.copy(), dict.fromkeys("abc", "old"))


if __name__ == "__main__":
    program.main()
