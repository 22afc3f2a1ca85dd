"""Which files `./dev lint` treats as new."""

import contextlib
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / ".ci"))
from new_files import git, new_files, update_baseline_list  # noqa: E402


def commit():
    git("add", ".")
    git("-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-m", "Change")
    return git("rev-parse", "HEAD")[0]


class NewFiles(unittest.TestCase):
    def test_a_moved_and_rewritten_file_is_not_new_with_or_without_history(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        git("init", "--quiet")
        Path(".ci").mkdir()
        Path("old.cc").write_text("int old;\n")
        baseline = commit()
        update_baseline_list(baseline)
        Path("folder").mkdir()
        git("mv", "old.cc", "folder")
        commit()
        Path("folder/old.cc").write_text("char rewritten;\n")
        Path("added.cc").write_text("int added;\n")
        commit()
        Path("untracked").write_text("#!/bin/sh\n")

        expected = [Path("added.cc"), Path("untracked")]
        self.assertEqual(new_files(baseline), expected)
        self.assertEqual(new_files("unknown-commit"), expected)


if __name__ == "__main__":
    unittest.main()
