"""A small file system of its own for a test, which can be filled and freed.

It is mounted in a mount namespace of the test process, so it is gone with it and its children,
however they end. Needs root or user namespaces; where neither is to be had the test is skipped.
"""

import os
import subprocess
import unittest

import namespaces


def enter_or_skip():
    """For setUpModule: later there are threads."""
    try:
        namespaces.enter()
        subprocess.run(["mount", "--make-rprivate", "/"], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise unittest.SkipTest(f"no file system can be mounted here: {error}") from None


class SmallDisk:
    def __init__(self, test, path, size):
        """REQUIRES: enter_or_skip() was called."""
        self.path = path
        path.mkdir()
        made = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", str(path)],
                              capture_output=True, text=True)
        if made.returncode != 0:
            test.skipTest(f"a tmpfs can't be mounted here: {made.stderr.strip()}")
        test.addCleanup(self._unmount)

    def _unmount(self):
        if subprocess.run(["umount", str(self.path)], capture_output=True).returncode != 0:
            subprocess.run(["umount", "-l", str(self.path)], capture_output=True)

    def fill(self, leave=0):
        """Takes all space but so many bytes."""
        with open(self.path / "filling", "ab", buffering=0) as file:
            while (size := self.free_bytes() - leave) > 0:
                try:
                    file.write(bytes(min(size, 1 << 20)))
                except OSError:
                    return

    def free(self):
        (self.path / "filling").unlink()

    def grow(self, size):
        # The listed options name the owner by an id that is not valid in a user namespace.
        subprocess.run(["mount", "--options-mode", "ignore", "-o", f"remount,size={size}",
                        str(self.path)], check=True)

    def free_bytes(self):
        found = os.statvfs(self.path)
        return found.f_bavail * found.f_frsize
