"""Runs CTest with the given arguments, and then lists the slowest tests and what was skipped.

If WAGGLE_FAIL_ON_SKIP is 1, a skip fails the run. A sanitizer's report always does.
"""

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

# These are listed, but fail no run. CI can install no LangGraph for Python later than 1.1, and
# tests/langgraph/saver_test.mjs has the same case for TypeScript.
TOLERATED = {("langgraph_python_saver", "delta channels need LangGraph 1.2")}
# These cannot run in a sanitizer build, and are listed there.
TOLERATED_WITH_SANITIZERS = {
    ("capnp_no_memory_test", "ThreadSanitizer does not let a program replace operator new"),
    ("integration_memory_test", "a sanitizer reports a failed allocation and ends the process"),
    ("sim_mutants", "planting the mutants needs GCC"),
}

SLOWEST_SHOWN = 10
# By default CTest keeps only the first kilobyte of a passed test's output.
OUTPUT_BYTES = str(1 << 30)
# A color code, as CTest writes it to XML.
COLOR = re.compile(r"\[NON-XML-CHAR-0x1B\]\[[0-9;]*m")
# The first pattern that matches an entry's output gives its reasons.
SKIP_PATTERNS = (
    r"^skipped: (.+)",  # our scripts and Boost tests
    r"""(?:^|\.\.\. )skipped ['"](.*)['"]$""",  # unittest
    r"^ *(?:not )?ok \d+ - (.* # (?:SKIP|TODO)\b.*)",  # node:test
    # Totals, for reporters that print no reasons.
    r"^(?:OK|FAILED) \(.*(skipped=\d+)",  # unittest
    r"^[#ℹ] ((?:skipped|todo) [1-9]\d*)$",  # node:test
    r"^ +Tests .*?(\d+ (?:skipped|todo))",  # Vitest
)
# The sanitizers log harmless warnings too, for example when a test kills a process as it exits.
SANITIZER_ERROR = re.compile(
    r"(?:ERROR|FATAL|SUMMARY): \w+Sanitizer|WARNING: ThreadSanitizer|runtime error:|CHECK failed")


def skip_reasons(entry: ElementTree.Element) -> list[str]:
    output = COLOR.sub("", entry.findtext("system-out", ""))
    for pattern in SKIP_PATTERNS:
        if reasons := re.findall(pattern, output, re.MULTILINE):
            return reasons
    if entry.get("status") in ("notrun", "disabled"):
        return output.strip().splitlines()[-1:] or ["it gave no reason"]
    return []


def run_ctest(*arguments: str | Path) -> int:
    with subprocess.Popen(["ctest", *arguments]) as ctest:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda received, _: ctest.send_signal(received))
    return ctest.returncode if ctest.returncode >= 0 else 128 - ctest.returncode


def print_sanitizer_reports(folder: Path) -> bool:
    """Returns True if there is one. tests/CMakeLists.txt names each file TEST.PID."""
    logs = {path: path.read_text(errors="replace") for path in sorted(folder.glob("*"))}
    reports = {path: text for path, text in logs.items() if SANITIZER_ERROR.search(text)}
    for path, text in reports.items():
        print(f"\nSanitizer report {path}:\n{text}")
    if reports:
        print(f"The run fails, because {len(reports)} processes wrote a sanitizer report.")
    return bool(reports)


def print_slowest(entries: list[ElementTree.Element]) -> None:
    times = [(float(entry.attrib["time"]), entry.attrib["name"]) for entry in entries]
    if len(times) > 1:
        print("\nSlowest tests:")
        for seconds, name in sorted(times, reverse=True)[:SLOWEST_SHOWN]:
            print(f"  {seconds:6.1f} s  {name}")


def main() -> int:
    with tempfile.TemporaryDirectory() as scratch:
        parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        parser.add_argument("--test-dir", type=Path, default=Path())
        parser.add_argument("--output-junit", type=Path, default=Path(scratch, "results.xml"))
        options, others = parser.parse_known_args()
        reports = options.test_dir / "sanitizer_reports"
        for earlier in reports.glob("*"):
            earlier.unlink()
        status = run_ctest("--test-dir", options.test_dir, "--output-junit", options.output_junit,
                           "--test-output-size-passed", OUTPUT_BYTES,
                           "--test-output-size-failed", OUTPUT_BYTES, *others)
        if print_sanitizer_reports(reports):
            status = status or 1
        results = options.test_dir / options.output_junit
        if not results.exists():  # CTest was interrupted, or only listed the tests
            return status
        entries = ElementTree.parse(results).findall("testcase")

    print_slowest(entries)
    skips = Counter((entry.attrib["name"], reason)
                    for entry in entries for reason in skip_reasons(entry))
    if entries:
        print("\nSkipped:" if skips else "\nNo test was skipped.")
    for (name, reason), count in sorted(skips.items()):
        print(f"  {name}: {reason}" + (f" ({count} times)" if count > 1 else ""))
    tolerated = TOLERATED | (TOLERATED_WITH_SANITIZERS if reports.is_dir() else set())
    if os.environ.get("WAGGLE_FAIL_ON_SKIP") == "1" and skips.keys() - tolerated:
        print("The run fails, because WAGGLE_FAIL_ON_SKIP is set.")
        return status or 1
    return status


if __name__ == "__main__":
    sys.exit(main())
