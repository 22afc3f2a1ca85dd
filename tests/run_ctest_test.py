"""How `./dev test` and CI treat skipped tests and the reports of sanitizers."""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

RUN_CTEST = Path(__file__).resolve().parents[1] / ".ci/run_ctest.py"
UNITTEST = """
import unittest
class Case(unittest.TestCase):
    def test_passes(self): print("noise" * 100_000, flush=True)
    def test_skips(self): self.skipTest("no hive")
unittest.main(verbosity={})
"""


class Skips(unittest.TestCase):
    def run_entry(self, *command: str, strict: bool = True) -> tuple[int, str]:
        """Returns the exit status, and the output that follows CTest's summary."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        words = " ".join(f"[=[{word}]=]" for word in command)
        (folder / "CTestTestfile.cmake").write_text(
            f"add_test(entry {words})\nset_tests_properties(entry PROPERTIES SKIP_RETURN_CODE 77)")
        done = subprocess.run([sys.executable, RUN_CTEST, "--test-dir", folder],
                              env={**os.environ, "WAGGLE_FAIL_ON_SKIP": str(int(strict))},
                              capture_output=True, text=True)
        return done.returncode, done.stdout.partition("Total Test time")[2]

    def test_a_skip_is_listed_and_fails_only_a_strict_run(self) -> None:
        for reason, *command in (
                ("no hive", "sh", "-c", "echo no hive; exit 77"),
                ("no hive", "echo", "skipped: no hive"),
                ("no hive", sys.executable, "-c", UNITTEST.format(2)),
                ("skipped=1", sys.executable, "-c", UNITTEST.format(1)),
                ("no hive|skipped 1", "node", "-e", "require('node:test')('t', {skip: 'no hive'})"),
                ("12 skipped", "echo", "\x1b[2m  Tests \x1b[22m 3 passed | 12 skipped (15)")):
            for strict in (False, True):
                with self.subTest(command=command, strict=strict):
                    status, report = self.run_entry(*command, strict=strict)
                    self.assertEqual(status, int(strict))
                    self.assertRegex(report, f"entry: .*({reason})")

    def test_other_uses_of_the_word_are_not_skips(self) -> None:
        status, report = self.run_entry("echo", "test_it_is_skipped ... ok\n# skipped 0")
        self.assertEqual(status, 0)
        self.assertIn("No test was skipped", report)

    def test_no_boost_test_skips_silently(self) -> None:
        silent = re.compile(r'\* *[\w:]*\b(precondition\(|disabled\(\)|enable_if<)|MESSAGE\("skip')
        files = [path for path in Path(__file__).parent.rglob("*_test.cc")
                 if silent.search(path.read_text())]
        self.assertEqual(files, [], "print a line 'skipped: REASON' instead")

    def test_a_sanitizer_report_fails_the_run_although_its_test_passed(self) -> None:
        for fails, text in ((True, "WARNING: ThreadSanitizer: data race"),
                            (True, "==7==ERROR: LeakSanitizer: detected memory leaks"),
                            (True, "a.cc:1:2: runtime error: signed integer overflow"),
                            (False, "==7==Unable to get registers from thread 8.")):
            with self.subTest(text):
                status, report = self.run_entry(
                    "sh", "-c", f"mkdir sanitizer_reports; echo '{text}' >sanitizer_reports/a.7")
                self.assertEqual((status, text in report), (int(fails), fails))

    def test_the_ten_slowest_tests_are_listed_in_order(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "CTestTestfile.cmake").write_text(
            "".join(f"add_test(t{number} sleep 0.0{number % 10})\n" for number in range(12)))
        report = subprocess.check_output([sys.executable, RUN_CTEST, "--test-dir", folder],
                                         text=True).partition("Slowest tests:")[2]
        times = [float(seconds) for seconds in re.findall(r"([\d.]+) s  t\d+", report)]
        self.assertEqual((len(times), times), (10, sorted(times, reverse=True)))

    def test_a_failed_test_fails_the_run(self) -> None:
        self.assertNotEqual(self.run_entry("false", strict=False)[0], 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
