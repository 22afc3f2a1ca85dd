"""The storage of a TypeScript agent of each release."""

import subprocess

import program
from examination import Examination, add_tests


class Storages(Examination):
    def check(self, archive):
        subprocess.run(["tar", "-xzf", archive, "--no-same-owner"], cwd=self.directory, check=True)
        self.run_tablet("check")


add_tests(Storages, "typescript-*.tar.gz", "opens_whole_and_its_queued_writes_apply_once")

if __name__ == "__main__":
    program.main()
