"""The repository, agent and settings to which a path belongs."""

import json

import program
from guard_case import GuardCase


class Paths(GuardCase):
    def test_commands_use_the_installed_settings_unless_told_otherwise(self) -> None:
        self.install()
        self.write("../.config/waggle/waggle.toml", '[client]\nswarm = "other"\n')
        self.assertEqual(self.sh("git config waggle.swarm"), "shop")
        self.sh("git worktree add ../second; mkdir ../second/src")
        self.assertIn("ada", self.sh("waggle claim ls", "../second/src"))
        take = "waggle claim run --path taken"
        self.refused(f"{take} -- true", reason="ada")
        self.sh(f"{take} --swarm other -- true; WAGGLE_SWARM=other {take} -- true; "
                f"{take} --config ~/.config/waggle/waggle.toml -- true")
        self.env["WAGGLE_CONFIG"] = str(self.directory / ".config/waggle/waggle.toml")
        self.sh(f"{take} -- true")
        self.assert_guarded()

    def test_a_key_belongs_to_one_worktree(self) -> None:
        without_keys = self.endpoint
        self.sh("waggle keys new hive.key; waggle keys new bob.key; "
                "waggle keys authorize bob.key.pub --id bob --authorized-keys authorized_keys")
        self.serve("--memory", "--key", self.main / "hive.key")
        self.sh(f"waggle guard install --coordinator {self.endpoint} --key bob.key "
                "--coordinator-key hive.key.pub; git worktree add ../second; mkdir src; cd src; "
                "waggle claim take --path free; echo 2 >../free; git commit -am change")
        self.refused("waggle claim ls", "../second", reason="requires a key")
        self.sh(f"waggle claim ls --coordinator {without_keys}")

    def test_a_file_is_checked_for_its_own_worktree_from_anywhere(self) -> None:
        self.install()
        self.create_repository("../modules/second")
        self.sh("waggle guard install --swarm second", "../modules/second")
        self.sh("waggle claim take --path ../modules/second/free --as eve; "
                "git worktree add modules/ada; cd modules/ada; waggle guard install --as ada")
        for where in (".", "..", "../modules/second", "modules/ada"):
            done = self.attempt("waggle guard check --json ~/*main/taken ~/*main/free "
                                "~/*main/modules/ada/taken ~/modules/second/*", where)
            self.assertEqual([one["path"] for one in json.loads(done.stdout)["blocked"]],
                             ["taken", "free"], where)
        self.refused("waggle guard check *main/taken", "..")

    def test_git_decides_what_is_a_repository(self) -> None:
        self.install()
        self.sh("mkdir -p src/.git; waggle guard check src/taken")
        self.refused("GIT_DIR=../.git waggle guard check ../taken", "src")
        self.sh("rm -r src; mv .git ../store")
        self.env.update(GIT_DIR=str(self.directory / "store"), GIT_WORK_TREE=str(self.main))
        self.refused('waggle guard check "$PWD/taken"')
        self.assert_guarded()

    def test_files_keep_their_names_without_git(self) -> None:
        self.install()
        check = 'PATH=/nowhere "$(command -v waggle)" guard check --swarm shop "$PWD/taken"'
        self.refused(check)
        self.refused(check, reason="ignoring the guard's settings")

    def test_a_path_names_one_file_whether_or_not_it_exists(self) -> None:
        self.sh("mkdir src")
        for path, change in (("./a.c", "touch a.c"), ("./a.c", "rm a.c"), ("b.c", "touch b.c")):
            self.sh(f"token=$(waggle claim take --path {path}); {change}; "
                    f"waggle claim release --path {path} --token $token", "src")
        self.refused("waggle claim take --path b.c", "src", reason="write './b.c'")
        self.assertIn("write './c.c'", self.attempt("waggle claim take --path c.c", "src").stderr)

    def test_a_marked_path_uses_the_settings_of_its_worktree(self) -> None:
        self.install()
        self.refused(f'waggle claim take --path ":(file){self.main}/taken"', "..", reason="ada")

    def test_checking_a_directory_checks_its_files(self) -> None:
        self.install()
        self.sh("mkdir -p src/deep; touch src/a.c; waggle claim take --path '**/*.md' --as ada; "
                "waggle guard check src")
        self.refused("touch src/deep/a.md; waggle guard check src", reason="'src/deep/a.md'")
        self.refused("waggle guard check .", reason="'taken'")

    def test_several_paths_in_one_word_are_pointed_out(self) -> None:
        for words, advice in (("a.c,b.c", "is one path"), ("'a.c\nb.c'", "is one path"),
                              (r"'src\a.c'", "backslash"), ("a.c b.c", "repeat --path")):
            self.assertIn(advice, self.attempt(f"waggle claim take --path {words}").stderr)

    def test_the_number_of_git_processes_does_not_grow_with_the_paths(self) -> None:
        self.install()
        counts = [self.sh(f"mkdir -p $(seq {size}); GIT_TRACE=~/trace{size} waggle guard check "
                          f"$(seq -f %g/file {size}); wc -l <~/trace{size}") for size in (1, 200)]
        self.assertEqual(counts[0], counts[1])


class Submodules(GuardCase):
    def setUp(self) -> None:
        super().setUp()
        self.create_repository("../library")
        self.sh("git submodule add ../library lib.js; git commit -m library")
        self.install()

    def test_a_file_has_one_holder_inside_and_outside(self) -> None:
        self.sh("waggle claim take --path taken --as ada; waggle claim take --path free; "
                "git worktree add ../../linked", "lib.js")
        self.refused("waggle claim take --path lib.js/taken", reason="ada")
        self.sh("waggle guard check lib.js/free --as bob")
        for where in (".", "..", "lib.js"):
            self.refused("waggle guard check ~/*main/lib.js/taken", where)
        self.refused("waggle guard check taken", "../linked", reason="'lib.js/taken'")
        self.assert_guarded("lib.js")
        self.assertEqual(self.states(), ["checked"] * 3)
        self.refused("waggle guard install --swarm other", "lib.js", reason="uses swarm 'shop'")
        self.assert_removes_cleanly()

    def test_a_bump_is_refused_if_it_changes_what_is_claimed(self) -> None:
        self.sh("echo 2 >taken; git commit -am change", "lib.js")
        self.sh("git add lib.js; git config diff.ignoreSubmodules all; echo 2 >free")
        for path in ("lib.js", "lib.js/taken"):
            token = self.sh(f"waggle claim take --path {path} --as ada")
            self.refused("git commit -am bump")
            self.sh(f"waggle claim release --path {path} --token {token}")
        self.sh("waggle claim take --path lib.js/free --as ada; git commit -am bump")

    def test_a_bump_is_refused_without_the_files_of_the_submodule(self) -> None:
        self.sh("waggle claim take --path lib.js --as ada; git submodule deinit lib.js")
        self.refused(f"git update-index --cacheinfo 160000,{'1' * 40},lib.js; git commit -m bump")

    def test_a_file_keeps_its_name_without_git(self) -> None:
        self.sh("waggle claim take --path lib.js/free --as ada; mkdir -p lib.js/src/.git")
        check = 'PATH=/nowhere "$(command -v waggle)" guard check --swarm shop'
        self.refused(f"{check} lib.js/free")
        self.refused(f"{check} ../free", "lib.js/src")

    def test_checking_a_directory_checks_its_submodules(self) -> None:
        self.sh("waggle claim take --path lib.js/free --as eve")
        self.refused("waggle guard check . --as ada", reason="'lib.js/free'")
        self.sh("git submodule deinit lib.js; waggle guard check . --as ada")


if __name__ == "__main__":
    program.main()
