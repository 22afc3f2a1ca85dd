"""The guard beside the real husky, pre-commit and lefthook."""

import os
import pathlib

import program
from guard_case import GuardCase

HUSKY_PACKAGE = '{"devDependencies": {"husky": "9"}}\n'


class Managers(GuardCase):
    def setUp(self) -> None:
        super().setUp()
        modules = pathlib.Path(os.environ["HOOK_MANAGERS"])
        # The native program starts much faster than its npm wrapper.
        lefthook = next(modules.glob("lefthook-*/bin"))
        self.env["PATH"] = f"{lefthook}:{modules}/.bin:{self.env['PATH']}"

    def assert_both_run(self) -> None:
        self.sh("rm -f ../ran")
        self.assert_guarded()
        self.sh("rm ../ran; waggle guard status; test ! -e ../ran")

    def check_manager(self, guard_first: bool, install: str, *later: str) -> None:
        self.sh("git add .; git commit -m configure")
        if guard_first:
            self.install()
        self.sh(install)
        if not guard_first:
            self.install()
        for command in ("true", install, *later):
            self.sh(command)
            self.assert_both_run()
        self.refused("echo more >>taken; git commit -nm forced taken; git revert HEAD")
        self.sh("git reset --merge")
        self.assert_removes_cleanly()
        self.sh("test -e ../ran")

    def check_husky(self, guard_first: bool) -> None:
        self.write("package.json", HUSKY_PACKAGE)
        self.check_manager(guard_first, "husky init; echo 'touch ../ran' >.husky/pre-commit",
                           "husky")

    def check_pre_commit(self, guard_first: bool) -> None:
        self.write(".pre-commit-config.yaml", "repos:\n- repo: local\n  hooks:\n"
                   "  - {id: mark, name: mark, entry: touch ../ran, language: system}\n")
        self.check_manager(guard_first, "pre-commit install", "pre-commit install --overwrite")

    def check_lefthook(self, guard_first: bool) -> None:
        job = "  commands:\n    mark:\n      run: touch ../ran\n"
        self.write("lefthook.yml", f"pre-commit:\n{job}")
        self.check_manager(guard_first, "lefthook install",
                           f"echo 'prepare-commit-msg:\n{job}' >>lefthook.yml; "
                           "touch -d '1 minute' lefthook.yml; git commit -am edit; "
                           "test -e .git/hooks/prepare-commit-msg")

    @program.long_tier
    def test_husky_can_come_first(self) -> None:
        self.check_husky(guard_first=False)

    def test_husky_can_come_second(self) -> None:
        self.check_husky(guard_first=True)

    @program.long_tier
    def test_pre_commit_can_come_first(self) -> None:
        self.check_pre_commit(guard_first=False)

    def test_pre_commit_can_come_second(self) -> None:
        self.check_pre_commit(guard_first=True)

    @program.long_tier
    def test_lefthook_can_come_first(self) -> None:
        self.check_lefthook(guard_first=False)

    def test_lefthook_can_come_second(self) -> None:
        self.check_lefthook(guard_first=True)

    def test_worktrees_are_checked_in_which_husky_has_not_run(self) -> None:
        self.sh("husky; git worktree add ../early")
        self.install()
        self.sh("git worktree add ../late")
        for where in ("../early", "../late"):
            self.assert_guarded(where)
            self.assertEqual(self.sh("git status --short", where), "")

    def test_new_worktrees_are_checked_if_husky_comes_second(self) -> None:
        self.write("package.json", HUSKY_PACKAGE)
        self.install()
        self.sh("husky; git worktree add ../second; cd ../second; git worktree add ../third")
        self.assertEqual(self.states(), ["checked"] * 3)
        self.assert_guarded("../third")
        self.assert_removes_cleanly()
        self.assertEqual(self.sh("git status --short --ignored", "../third"), "")

    def test_husky_restores_the_guard_after_a_full_clean(self) -> None:
        self.sh("husky")
        self.install()
        self.sh("git add .; git commit -m guard; git clean -xdf; husky")
        self.assert_guarded()

    def test_installing_warns_if_lefthook_manages_the_transaction_hook(self) -> None:
        self.write("lefthook.yml", "reference-transaction:\n  jobs:\n  - run: touch ../ran\n")
        done = self.attempt("lefthook install; waggle guard install --swarm shop")
        self.assertIn("lefthook manages", done.stderr)
        self.assert_both_run()
        self.sh("lefthook install")
        self.assertEqual(self.states(), ["unchecked"])


if __name__ == "__main__":
    program.main()
