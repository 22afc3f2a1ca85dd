"""packaging/install-packages.sh, with stand-ins for the programs that would change the system."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "packaging/install-packages.sh"


class InstallPackages(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "awk", "bash", "comm", "cut", "env", "grep", "sort":
            (self.folder / name).symlink_to(shutil.which(name))
        self.program("id", "echo 1000")
        self.program("sudo", 'if [ "$1" = env ]; then exec "$@"; fi')
        self.program("systemctl", "")
        self.program("dpkg-query", '[ "$4" = present ] && echo installed')
        self.program("apt-get", 'echo "apt-get $* ($WAGGLE_INSTALLING)"')

    def program(self, name, text):
        (self.folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.folder / name).chmod(0o755)

    def install(self, *lists):
        files = [self.folder / f"{number}.txt" for number in range(len(lists))]
        for file, text in zip(files, lists):
            file.write_text(text)
        done = subprocess.run([SCRIPT, *files], env={"PATH": str(self.folder)}, text=True,
                              capture_output=True)
        self.assertEqual(done.stdout, "")
        return done.returncode, done.stderr

    def test_the_missing_packages_of_all_lists_are_installed_at_once(self):
        status, said = self.install("# tools\npresent\n\none  # a comment", "two\r\n")
        self.assertEqual(status, 0, said)
        self.assertIn("install -y --no-remove --no-install-recommends one two (1)\n", said)

    def test_apt_does_not_run_if_nothing_is_missing(self):
        self.assertEqual(self.install("present\n"), (0, ""))

    def test_a_failed_installation_is_reported(self):
        self.program("apt-get", '[ "$2" = update ]')
        status, said = self.install("one\n")
        self.assertEqual(status, 1)
        self.assertIn("could not install: one", said)

    def test_a_user_without_sudo_is_told_what_is_missing(self):
        (self.folder / "sudo").unlink()
        status, said = self.install("one\npresent\ntwo\n")
        self.assertEqual(status, 1)
        self.assertIn("these packages are missing: one two", said)

    def test_a_system_without_apt_goes_on_to_configure(self):
        (self.folder / "apt-get").unlink()
        status, said = self.install("one\n")
        self.assertEqual(status, 0)
        self.assertIn("no apt", said)


if __name__ == "__main__":
    unittest.main()
