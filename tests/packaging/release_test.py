"""packaging/release.py in a repository of its own, whose ./dev only records its calls."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PACKAGING = Path(__file__).resolve().parents[2] / "packaging"
DEV = """#!/bin/sh
echo "$*" >>build/calls
[ ! -e build/fault ] || . build/fault
"""
PACKAGE = "package --python 3.11 --python 3.12 --python 3.13 --python 3.14"


class Release(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in "packaging", "build":
            (self.root / folder).mkdir()
        for name in "release.py", "last_release.py", "last-release.json":
            shutil.copy(PACKAGING / name, self.root / "packaging")
        (self.root / ".gitignore").write_text("build\n")
        (self.root / "dev").write_text(DEV)
        (self.root / "dev").chmod(0o755)
        self.fault = self.root / "build/fault"
        self.git("init")
        self.git("add", ".")
        self.commit()

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com",
                        "-c", "commit.gpgsign=false", *arguments],
                       cwd=self.root, check=True, capture_output=True)

    def commit(self):
        self.git("commit", "--allow-empty", "--no-verify", "-m", "Change")

    def release(self, *arguments, status=0):
        """Returns the commands that it ran."""
        calls = self.root / "build/calls"
        calls.write_text("")
        self.done = subprocess.run([sys.executable, "-B", "packaging/release.py", *arguments],
                                   cwd=self.root, capture_output=True, text=True)
        self.assertEqual(self.done.returncode, status, self.done.stderr)
        return calls.read_text().splitlines()

    def test_every_step_runs_once_for_a_commit_and_reports_its_time(self):
        self.assertIn("test --all -I 1,,4", self.release())
        for step in ("tests address thread sim model bookworm trixie conda compat instructions "
                     "package arm64 data").split():
            self.assertRegex(self.done.stderr, rf"step {step} passed in \d+ min \d+ s")
            self.assertRegex(self.done.stdout, rf"{step} +passed .* \d+ min \d+ s")
        self.assertEqual(self.release(), [])
        self.assertEqual(self.release("--again", "package"), [PACKAGE])
        self.commit()
        self.assertEqual(self.release("package"), [PACKAGE])

    def test_a_step_resumes_with_the_part_that_failed(self):
        self.fault.write_text('[ "$(wc -l <build/calls)" -lt 3 ]')
        before = self.release("sim", status=1)
        self.assertIn("the step sim failed after", self.done.stderr)
        self.assertEqual(self.release("--list"), [])
        self.assertRegex(self.done.stdout, "sim +pending +2 of 50")
        self.fault.unlink()
        after = self.release("sim")
        self.assertEqual(after[0], before[-1])
        starts = [int(call.split()[-1]) for call in before[:-1] + after]
        self.assertEqual(starts, list(range(starts[0], starts[0] + 50_000, 1000)))

    def test_each_commit_gives_the_model_200_new_seeds(self):
        def seeds():
            calls = [call.split() for call in self.release("model")]
            return {int(first) + n for _, _, _, count, _, first in calls for n in range(int(count))}

        before = seeds()
        self.commit()
        self.assertEqual(len(seeds() - before), 200)

    def test_a_step_does_not_count_if_the_checkout_changed_meanwhile(self):
        self.fault.write_text("touch edited")
        self.assertEqual(self.release("package", status=1), [PACKAGE])
        self.assertEqual(self.release("package", status=1), [])
        self.assertIn("commit any changes", self.done.stderr)
        self.fault.unlink()
        (self.root / "edited").unlink()
        self.assertEqual(self.release("package"), [PACKAGE])

    def test_the_data_of_the_release_does_not_count_as_a_change(self):
        data = self.root / "tests/releases/data"
        data.mkdir(parents=True)
        self.fault.write_text(f"touch {data}/release-$(git rev-parse HEAD | cut -c 1-8).tar.gz")
        self.assertEqual(self.release("data", "package"), ["generate data", PACKAGE])
        (data / "release-00000000.tar.gz").touch()
        self.assertEqual(self.release("arm64", status=1), [])

    def test_an_unknown_step_is_refused_before_any_runs(self):
        self.assertEqual(self.release("package", "simulate", status=2), [])
        self.assertIn("there is no step 'simulate'", self.done.stderr)


if __name__ == "__main__":
    unittest.main()
