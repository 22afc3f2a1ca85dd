"""Installing, upgrading and removing the guard beside other hooks, and its status."""

import program
from guard_case import GuardCase

OLD_CALL = ('waggle_guard="$(git rev-parse --git-common-dir)/waggle-guard"; '
            'if [ -f "$waggle_guard" ]; then sh "$waggle_guard" || exit 1; fi\n')


class Hooks(GuardCase):
    def test_a_linked_hook_keeps_its_name_and_its_target(self) -> None:
        text = '#!/bin/sh\nbasename "$0" >../ran\n'
        self.write("../hooks.sh", text)
        (self.hooks / "pre-commit").symlink_to("../../../hooks.sh")
        self.install()
        self.assert_guarded()
        self.assertEqual(self.sh("cat ../ran"), "pre-commit")
        self.assertEqual((self.hooks / "pre-commit").read_text(), text)
        self.assert_removes_cleanly()

    def test_a_transaction_hook_keeps_its_input_and_status_does_not_run_it(self) -> None:
        hook = self.hooks / "reference-transaction"
        text = '#!/bin/bash -eu\n{ echo "$1"; cat; } >>../ran\n'
        self.write(hook, text)
        record = "git branch 'a$b'; git branch -d 'a$b'; cat ../ran; rm ../ran"
        before = self.sh(record)
        self.install()
        self.assertEqual(self.sh(record), before)
        self.assertEqual(self.states(), ["checked"])
        self.assertFalse((self.directory / "ran").exists())
        self.assert_guarded()
        self.assert_removes_cleanly()
        self.assertEqual(hook.read_text(), text)

    def test_only_git_commit_is_checked_beside_a_foreign_transaction_hook(self) -> None:
        (self.hooks / "reference-transaction").symlink_to("/bin/true")
        self.refused("waggle guard install --swarm shop", reason="checks only `git commit`")
        self.refused("echo more >>taken; git commit -am change")
        self.refused("waggle guard status", reason="is a link")
        self.assert_removes_cleanly()

    def test_installing_fails_where_no_hook_can_be_added(self) -> None:
        for name in "reference-transaction", "pre-commit":
            self.write(self.hooks / name, "#!/usr/bin/env python3\n")
        self.refused("waggle guard install", reason="not an executable shell script")
        self.assertEqual(self.states(), ["unchecked"])
        self.refused("git config core.hooksPath free; waggle guard install", reason="cannot change")
        self.assert_removes_cleanly()

    def test_a_disabled_guard_is_reported_and_repaired(self) -> None:
        hook = ".git/hooks/reference-transaction"
        self.install()
        for damage in (f"rm {hook}", f"chmod -x {hook}", f"sed -i '1a exit 0' {hook}",
                       "echo true >.git/waggle-guard-transaction", "git config core.hooksPath new"):
            self.sh(damage)
            self.assertEqual(self.states(), ["unchecked"], damage)
            for command in ("waggle guard check free", "waggle claim run --path free -- true"):
                self.assertIn("the guard misses commits", self.attempt(command).stderr)
            self.install()
            self.assert_guarded()
        self.env["WAGGLE_GUARD"] = "off"
        self.assertEqual(self.states(), ["unchecked"])

    def test_a_relative_hooks_path_covers_earlier_and_later_worktrees(self) -> None:
        self.write("[hooks]/pre-commit", "#!/bin/sh\ntrue\n")
        self.sh("git config core.hooksPath '[hooks]'; git add .; git commit -m hooks; "
                "git worktree add ../early; git worktree add ../gone; rm -r ../gone")
        self.install()
        self.sh("git worktree add ../late")
        self.assertEqual(self.states(), ["checked"] * 3)
        for where in ("../early", "../late"):
            self.assertEqual(self.sh("git status --short", where), "")
            self.assert_guarded(where)
        self.assert_removes_cleanly()
        for where in (".", "../early", "../late"):
            self.assertEqual(self.sh("git status --short --ignored", where), "")

    def test_worktrees_of_a_bare_repository_can_install_at_once(self) -> None:
        self.sh("git clone --bare . ../bare; cd ../bare; "
                "for name in a b c; do git worktree add ../$name; done; printf '%s\n' a b c | "
                "xargs -P3 -I% env -C ../% waggle guard install --swarm shop --as %")
        self.assertEqual(self.states("../a"), ["checked"] * 3)
        self.assert_guarded("../c")

    def test_a_bare_repository_can_hold_its_worktrees(self) -> None:
        self.sh("git clone --bare . ../all/.git; git -C ../all worktree add one")
        self.install("../all/one")
        self.assertEqual(self.states("../all/one"), ["checked"])
        self.assertIn("ada", self.sh("waggle guard install; waggle claim ls", "../all"))
        self.assert_guarded("../all/one")

    def test_a_project_without_husky_gets_no_file(self) -> None:
        self.sh("echo {} >package.json; git add .; git commit -m package")
        self.install()
        self.assertEqual(self.sh("git status --short --ignored"), "")

    def test_repositories_that_share_hooks_do_not_affect_each_other(self) -> None:
        self.sh('git config --global core.hooksPath "$HOME/hooks"')
        self.install()
        self.create_repository("../second")
        self.install("../second")
        self.assert_removes_cleanly()
        self.assert_guarded("../second")
        self.assertEqual(self.sh("ls ~/hooks"), "reference-transaction")

    def test_invalid_settings_can_be_removed(self) -> None:
        self.install()
        self.refused("git config waggle.swarm 'a b'; waggle status", reason="git's configuration")
        self.assert_removes_cleanly()

    def test_a_guard_of_version_0_2_works_and_is_upgraded_or_removed(self) -> None:
        original = "#!/usr/bin/env python3\n"
        for upgrade in (True, False):
            self.write(self.hooks / "pre-commit.before-waggle", original)
            self.write(self.hooks / "pre-commit", f"#!/bin/sh\n{OLD_CALL}"
                       'if [ -x "$0.before-waggle" ]; then exec "$0.before-waggle" "$@"; fi\n')
            self.write(".git/waggle-agent", "bob\n")
            self.write(".git/waggle-guard", "[ -n \"$WAGGLE_SWARM\" ] || "
                       "export WAGGLE_SWARM='shop'\nexec waggle guard check --staged\n")
            self.refused("echo more >>taken; git commit -am change", reason="refused for bob")
            self.refused("waggle guard check taken")
            self.refused("waggle guard status", reason="earlier version")
            if upgrade:
                self.sh("waggle guard install")
                self.assert_guarded()
            self.assert_removes_cleanly()
            self.assertEqual((self.hooks / "pre-commit").read_text(), original)


if __name__ == "__main__":
    program.main()
