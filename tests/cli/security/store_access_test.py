"""A healthy store that the process cannot open is never reported as damaged."""

import os
import signal
import subprocess

import program

# Root ignores file permissions unless it gives up its capabilities.
UNPRIVILEGED = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.getuid() == 0 else []


class StoreAccess(program.Case):
    def setUp(self):
        super().setUp()
        self.store = self.directory / "coordinator"
        for key in ("first", "second"):  # The second start moves the log into tables.
            coordinator = self.serve()
            self.out("state", "put", key, "kept")
            coordinator.signal(signal.SIGTERM)
            self.assertEqual(coordinator.wait(), 0)

    def run_under(self, wrapper, *arguments):
        done = subprocess.run([*wrapper, program.PROGRAM, *arguments], env=program.environment(),
                              capture_output=True, text=True, timeout=program.PATIENCE)
        text = done.stdout + done.stderr
        self.assertNotRegex(text, "(?i)damage|corrupt|backup")
        return done.returncode, text

    def test_unreadable_files_are_a_permission_error_and_nothing_is_rolled_back(self):
        serve = ("serve", "--listen", "tcp://127.0.0.1:0", "--accept-rollback", "--data")
        for pattern in ("", "/HEAD", "/db", "/db/CURRENT", "/db/MANIFEST-*", "/db/*.sst",
                        "/db/*.log"):
            path = max(self.directory.glob("coordinator" + pattern))
            mode = path.stat().st_mode
            path.chmod(0)
            for command in (("doctor", "--store"), serve):
                with self.subTest(file=pattern, command=command[0]):
                    code, text = self.run_under(UNPRIVILEGED, *command, self.store)
                    self.assertEqual(code, 1, text)
                    self.assertRegex(text, "(?s)Permission denied.*owner and permissions")
            path.chmod(mode)
        self.serve()
        for key in ("first", "second"):
            self.assertEqual(self.out("state", "get", key).strip(), "kept")

    @program.without_vptr_check
    def test_too_few_descriptors_name_the_limit(self):
        for limit in range(5, 40):
            code, text = self.run_under(["prlimit", f"--nofile={limit}"],
                                        "doctor", "--store", self.store)
            if code == 0:
                break
            self.assertIn("ulimit -n", text)
        self.assertGreater(limit, 5)
        self.assertEqual(code, 0)


if __name__ == "__main__":
    program.main()
