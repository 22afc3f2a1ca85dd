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
        for name in "awk", "bash", "chmod", "env", "grep", "ls", "rm", "tee", "touch", "true":
            (self.folder / name).symlink_to(shutil.which(name))
        self.root = self.folder / "root"
        for name in "usr/sbin", "etc/init.d":
            (self.root / name).mkdir(parents=True)
        self.policy = self.root / "usr/sbin/policy-rc.d"
        self.program("id", "echo 1000")
        self.program("sudo", 'exec "$@"')
        self.program("service", "")
        self.program("update-rc.d", 'echo "update-rc.d $*"')
        self.program("dpkg-query", '[ "$4" = present ] && echo installed')
        self.program("apt-get", 'echo "apt-get $*"')
        self.program("apt-cache", r"printf '%s\n' one two etcd-server haproxy old")

    def program(self, name, text):
        (self.folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.folder / name).chmod(0o755)

    def install(self, *lists):
        files = [self.folder / f"{number}.txt" for number in range(len(lists))]
        for file, text in zip(files, lists):
            file.write_text(text)
        done = subprocess.run([SCRIPT, *files], text=True, capture_output=True,
                              env={"PATH": str(self.folder), "DPKG_ROOT": str(self.root)})
        self.assertEqual(done.stdout, "")
        return done.returncode, done.stderr

    def test_the_missing_packages_of_all_lists_are_installed_at_once(self):
        status, said = self.install("# tools\npresent\n\none  # a comment", "two\r\n")
        self.assertEqual(status, 0, said)
        self.assertIn("install -y --no-remove --no-install-recommends one two\n", said)

    def test_apt_does_not_run_if_nothing_is_missing(self):
        self.assertEqual(self.install("present\n"), (0, ""))

    def test_a_failed_installation_is_reported(self):
        self.program("apt-get", '[ "$2" = update ]')
        status, said = self.install("one\n")
        self.assertEqual(status, 1)
        self.assertIn("could not install: one", said)

    def test_services_may_not_start_during_the_installation_only(self):
        self.program("apt-get", f"""[ "$2" = install ] || exit 0
            {self.policy} one start; echo "ours: $?"
            env -i {self.policy} one start; echo "others: $?"
            """)
        self.assertIn("ours: 101\nothers: 0\n", self.install("one\n")[1])
        self.assertFalse(self.policy.exists())

    def test_the_policy_of_an_administrator_stays(self):
        self.policy.write_text("their own")
        self.assertEqual(self.install("one\n")[0], 0)
        self.assertEqual(self.policy.read_text(), "their own")

    def test_only_the_new_listed_servers_are_disabled_even_after_a_failure(self):
        (self.root / "etc/init.d/old").touch()
        self.program("apt-get", f"""[ "$2" = install ] || exit 0
            cd {self.root}/etc/init.d && touch dbus etcd haproxy && exit 100""")
        status, said = self.install("etcd-server\nhaproxy\nold\n")
        self.assertEqual(status, 1)
        self.assertEqual([line for line in said.splitlines() if line.startswith("update-rc.d")],
                         ["update-rc.d etcd disable", "update-rc.d haproxy disable"])

    def test_a_user_without_sudo_is_told_what_is_missing(self):
        for remove in lambda: self.program("sudo", "exit 1"), (self.folder / "sudo").unlink:
            remove()
            status, said = self.install("one\npresent\ntwo  # optional\n")
            self.assertEqual(status, 3)
            self.assertIn("apt needs root or sudo: one two", said)

    def test_a_user_without_sudo_goes_on_without_optional_packages(self):
        (self.folder / "sudo").unlink()
        self.assertEqual(self.install("present\ntwo  # optional: it is faster\n"),
                         (0, "dev: going on without these optional packages: two\n"))

    def test_a_system_without_apt_or_without_a_package_has_a_status_of_its_own(self):
        status, said = self.install("one\nthree\n")
        self.assertEqual(status, 3)
        self.assertIn("no package three", said)
        (self.folder / "apt-get").unlink()
        status, said = self.install("one\n")
        self.assertEqual(status, 3)
        self.assertIn("no apt", said)


if __name__ == "__main__":
    unittest.main()
