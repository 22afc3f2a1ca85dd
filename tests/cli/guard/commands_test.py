"""Which git commands the guard checks, and the ways out of a refusal."""

import program
from guard_case import GuardCase


class GitCommands(GuardCase):
    def setUp(self) -> None:
        super().setUp()
        self.sh("git tag start; echo 2 >taken; git commit -am change; git tag change; "
                "git format-patch -1 --stdout >../patch; git reset --hard start")
        self.install()

    def assert_clean_at(self, commit: str) -> None:
        self.assertEqual(self.sh("git rev-parse HEAD"), self.sh(f"git rev-parse {commit}"))
        self.assertEqual(self.sh("git status"),
                         "On branch main\nnothing to commit, working tree clean")

    def test_a_refused_command_can_be_undone_or_forced(self) -> None:
        for start, command, undo in (
                ("change", "revert --no-edit change", "reset --merge"),
                ("change", "revert --edit change", "reset --merge"),
                ("start", "cherry-pick change", "cherry-pick --abort"),
                ("start", "cherry-pick --edit change", "cherry-pick --abort"),
                ("start", "-C . -c alias.pick=cherry-pick pick ..change", "cherry-pick --abort"),
                ("start", "am ../patch", "am --abort")):
            self.refused(f"git reset --hard {start}; git {command}")
            self.sh(f"git {undo}")
            self.assert_clean_at(start)
            self.sh(f"WAGGLE_GUARD=off git {command}")
            self.sh(f"git reset --hard {start}; WAGGLE_AGENT=ada git {command}")

    def test_a_refused_command_continues_for_the_holder(self) -> None:
        for command, argument in (("am", "../patch"), ("cherry-pick", "change")):
            self.refused(f"git reset --hard start; git {command} {argument}")
            self.refused(f"git {command} --continue")
            self.sh(f"WAGGLE_AGENT=ada git {command} --continue; git diff --quiet HEAD change")

    def test_resolving_a_conflict_in_a_claimed_file_is_refused(self) -> None:
        self.sh("rm .git/hooks/pre-commit; echo 3 >taken; git commit -nam mine; git tag mine")
        for command, option in (("rebase", "--merge"), ("rebase", "--apply"), ("merge", "")):
            for ending in (f"git {command} --abort",
                           f"WAGGLE_AGENT=ada git {command} --continue; git reset --hard mine"):
                self.refused(f"git {command} {option} change", reason="CONFLICT")
                self.refused(f"echo 4 >taken; git add taken; git {command} --continue")
                self.sh(ending)
                self.assert_clean_at("mine")

    def test_an_interactive_rebase_is_refused_only_for_new_changes(self) -> None:
        rebase = "GIT_SEQUENCE_EDITOR='sed -i {}' git rebase -i start"
        self.sh("echo 2 >free; git commit -am mine; WAGGLE_GUARD=off git cherry-pick change")
        self.sh(rebase.format("2s/pick/squash/"))
        self.sh(rebase.format("1s/pick/edit/"))
        self.refused("echo 3 >taken; git add taken; git rebase --continue")
        self.sh("WAGGLE_GUARD=off git rebase --continue")
        self.assertEqual(self.sh("git rev-list --count start..main; git show main:taken"), "1\n3")

    def test_only_the_no_verify_option_skips_the_check(self) -> None:
        self.sh("rm .git/hooks/pre-commit")
        for options in ("-n -am x", "-anm x", "-am x --no-verify", "-am '' -m x -n"):
            self.sh(f"echo more >>taken; git commit {options}")
        for options in ("-am -n", "-amn", "-am 'x\n-n'", "-a --message --no-verify", "-uno -am x",
                        "-n --verify -am x", "-a --amend --no-edit"):
            self.refused(f"echo more >>taken; git commit {options}")
        self.refused("git checkout --orphan first; git commit -m first")

    def test_moving_existing_commits_needs_no_coordinator(self) -> None:
        self.sh("echo 2 >free; git commit -am mine; git tag mine")
        self.coordinator.end()
        self.sh("git rebase change; git reset --hard mine; git rebase --apply change; "
                "git reset --hard mine; git merge --no-commit change; git commit; "
                "git checkout -b commit start; git pull --ff-only . change; "
                "echo 5 >taken; git stash; git stash pop; git gc; "
                "git fetch . change:fetched; git commit -nam forced")
        self.env["WAGGLE_TIMEOUT"] = "100ms"
        self.refused("git revert HEAD", reason="WAGGLE_GUARD=off")
        self.assertEqual(self.states(), ["refused"])

    def test_aborting_undoes_patches_to_claimed_files(self) -> None:
        self.refused("WAGGLE_AGENT=ada git am ../patch ../patch", reason="does not apply")
        self.sh("git am --abort")
        self.assert_clean_at("start")

    def test_a_refusal_says_how_to_conclude_the_command(self) -> None:
        refusal = self.attempt("git reset --hard change; git revert --no-edit change").stderr
        self.sh("WAGGLE_AGENT=ada " + refusal.split("`")[1])
        self.assertEqual(self.sh("git log -1 --format=%s; git diff start"), 'Revert "change"')
        self.refused("git am ../patch", reason="`git am --continue`")

    def test_a_large_transaction_passes_a_hook_with_pipefail(self) -> None:
        self.write(self.hooks / "reference-transaction", "#!/usr/bin/env -S bash -euo pipefail\n")
        self.install()
        self.sh("seq -f 'create refs/heads/b%g HEAD' 1000 | git update-ref --stdin")


if __name__ == "__main__":
    program.main()
