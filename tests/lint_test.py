"""`./dev lint` finds planted faults in a small tree."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TOOLS = ("clang++-22", "clang-format-22", "clang-tidy-22")
FLAGS = "-std=c++17 -iquote. -Wall -Wthread-safety -Werror"
UNITY = "build/tidy/Unity/unity.cxx"
OLD_FILES = ("base/mutex.h", "ops/old.cc", "tests/old_test.cc")
WARNS = "void warns() {\n  int unused;\n}\n"
UNGUARDED = """#include "base/mutex.h"

struct Counter {
  void add() { ++count; }
  waggle::Mutex mutex;
  int count WAGGLE_GUARDED_BY(mutex) = 0;
};
"""


@unittest.skipUnless(all(map(shutil.which, TOOLS)), "./dev setup installs the linters")
class Lint(unittest.TestCase):
    def lint(self, planted: dict[str, str], *options: str) -> tuple[int, str]:
        tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        files = {name: (ROOT / name).read_text()
                 for name in (".clang-format", ".clang-tidy", "base/mutex.h")}
        files |= {
            ".gitignore": "build\n", ".ci/lint-baseline.txt": "\n".join(OLD_FILES),
            "ops/new.cc": "", "ops/old.cc": "", "tests/old_test.cc": "",
            UNITY: f'#include "{tree}/ops/new.cc"\n#include "{tree}/ops/old.cc"\n',
            "build/tidy/compile_commands.json": json.dumps([
                {"file": f"{tree}/{name}", "command": f"clang++ {FLAGS} -o unit.o"}
                for name in (UNITY, "tests/old_test.cc")])}
        for name, text in (files | planted).items():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_text(text)
        subprocess.run(["git", "init", "--quiet"], cwd=tree, check=True)
        done = subprocess.run([sys.executable, "-B", ROOT / ".ci/lint.py", *options], cwd=tree,
                              text=True, capture_output=True)
        return done.returncode, done.stdout + done.stderr

    def test_each_planted_fault_fails_it(self) -> None:
        for name, text, message in (
                ("ops/new.cc", UNGUARDED, "requires holding mutex"),
                ("ops/new.cc", "#include <mutex>\n\nstd::mutex bare;\n", "use Mutex"),
                ("ops/new.cc", WARNS, "unused variable"),
                ("ops/new.cc", f"#ifdef WAGGLE_TSAN\n{WARNS}#endif\n", "unused variable"),
                ("ops/old.cc", WARNS, "unused variable"),
                ("tests/old_test.cc", WARNS, "unused variable")):
            with self.subTest(name=name, message=message):
                status, output = self.lint({name: text})
                self.assertEqual(status, 1, output)
                self.assertRegex(output, f"{name}:.*{message}")

    def test_an_older_file_is_exempt_from_all_but_warnings(self) -> None:
        status, output = self.lint({
            "ops/old.cc": "#include <mutex>\nstd::mutex  bare;\ndouble half = 1 / 2 * 1.0;\n"})
        self.assertEqual(status, 0, output)

    def test_new_only_leaves_out_the_units_without_a_new_file(self) -> None:
        status, output = self.lint({"ops/old.cc": WARNS, "tests/old_test.cc": WARNS}, "--new-only")
        self.assertEqual(status, 1, output)
        self.assertIn("ops/old.cc:", output)
        self.assertNotIn("old_test.cc", output)

    def test_the_preset_has_the_flags_that_these_cases_assume(self) -> None:
        presets = json.loads((ROOT / "CMakePresets.json").read_text())["configurePresets"]
        [tidy] = [preset for preset in presets if preset["name"] == "tidy"]
        self.assertEqual(tidy["cacheVariables"]["WAGGLE_WERROR"], "ON")
        self.assertIn("-Wthread-safety", (ROOT / "cmake/WaggleBuild.cmake").read_text())


if __name__ == "__main__":
    unittest.main(verbosity=2)
