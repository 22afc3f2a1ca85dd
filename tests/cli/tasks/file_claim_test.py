"""Claims on files and the guard, in real git repositories."""

import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess

import program

NAMES = ["a", "b", "ab", "a.c", "b.c", ".d"]
PARTS = [*NAMES, "*", "**", "?", "a*", "*.c", "[ab]", "[!a]*", "?.[a-c]", "\\a", "[[:alpha:]]"]


class FileClaims(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.coordinator = self.serve("--memory")
        self.main, self.other = self.directory / "it's main", self.directory / "other"
        (self.main / "src/parser").mkdir(parents=True)
        for name in ("src/parser/lex.c", "src/main.c"):
            (self.main / name).write_text(name)
        self.must(self.main, "git", "init", "-q")
        self.must(self.main, "git", "add", ".")
        self.must(self.main, "git", "commit", "-qm", "start")
        self.must(self.main, "git", "worktree", "add", "-q", str(self.other))
        self.hook = self.main / ".git/hooks/pre-commit"

    def run_in(self, directory: pathlib.Path, *command: str,
               input: str = "") -> subprocess.CompletedProcess[str]:
        environment = program.environment(HOME=self.directory, GIT_CONFIG_NOSYSTEM=1,
                                          WAGGLE_TIMEOUT=program.REQUEST_TIMEOUT)
        if command[0] == "git":
            command = ("git", "-c", "user.name=t", "-c", "user.email=t@t.invalid", *command[1:])
        else:
            command = (program.PROGRAM, "--coordinator", str(self.endpoint), *command)
        return subprocess.run(command, cwd=directory, env=environment, input=input, text=True,
                              capture_output=True, timeout=program.PATIENCE)

    def must(self, directory: pathlib.Path, *command: str) -> str:
        done = self.run_in(directory, *command)
        self.assertEqual(done.returncode, 0, f"{command}: {done.stderr}")
        return done.stdout.strip()

    def commit(self, worktree: pathlib.Path, name: str) -> subprocess.CompletedProcess[str]:
        with open(worktree / name, "a") as file:
            file.write("more")
        self.must(worktree, "git", "add", name)
        return self.run_in(worktree, "git", "commit", "-qm", "change", "--", name)

    def test_spellings_of_one_path_are_one_claim(self) -> None:
        token = self.must(self.main, "claim", "take", "--path", "src/parser", "--as", "ada")
        (self.other / "link").symlink_to("src")
        for where, path in [("", "./src//parser/"), ("", "src/x/../parser"), ("src", "./parser"),
                            ("src", "src/parser"), ("", "link/parser"),
                            ("src/parser", "."), ("", str(self.other / "src/parser")), ("", "src"),
                            ("", "src/parser/new.c"), ("", "**/*.c"), ("", ".")]:
            done = self.run_in(self.other / where, "claim", "take", "--path", path)
            self.assertEqual(done.returncode, 4, (where, path, done.stderr))
            self.assertIn("ada", done.stderr)
        self.must(self.other, "claim", "take", "--path", "src/parser2")
        self.must(self.other, "claim", "take", "--path", "src/*.h")
        self.assertEqual(self.run_in(self.main, "claim", "take", "--path", "../x").returncode, 2)
        self.must(self.other / "src", "claim", "release", "--path", "./parser/", "--token", token)
        self.must(self.other, "claim", "run", "--path", "src/parser", "--", "true")

    def test_an_existing_file_is_not_taken_for_a_directory(self) -> None:
        (self.main / "Makefile").touch()
        self.must(self.other, "claim", "take", "--path", "**/*.md")
        for path in "src", "absent":
            self.assertEqual(self.run_in(self.main, "claim", "take", "--path", path).returncode, 4)
        paths = ["--path", "Makefile", "--path", ":(file)./absent"]
        token = self.must(self.main, "claim", "take", *paths)
        (self.main / "Makefile").unlink()
        self.must(self.main, "claim", "release", *paths, "--token", token)

    def test_a_command_runs_under_a_claim_on_several_paths_of_one_repository(self) -> None:
        check = [program.PROGRAM, "guard", "check", "--as", "bob", "a", "b"]
        run = ["claim", "run", "--path", "a", "--path", "b", "--"]
        self.must(self.main, *run, *check)
        done = self.run_in(self.main, *run, "env", "-u", "WAGGLE_FENCE_TOKEN", *check)
        self.assertEqual(done.stderr.count("is claimed by"), 2, done.stderr)
        self.must(self.directory, "git", "init", "-q", "second")
        done = self.run_in(self.main, "claim", "take", "--path", "a", "--path", "../second/b")
        self.assertIn("another repository", done.stderr)

    def test_patterns_match_what_git_matches(self) -> None:
        agent, checker = self.attached_agent("ada"), self.attached_agent("bob")
        paths = ["/".join(names) for depth in (1, 2, 3)
                 for names in itertools.product(NAMES, repeat=depth)]
        draw = random.Random(41)
        for number in range(150):
            pattern = "/".join(draw.choices(PARTS, k=draw.randint(1, 3)))
            (self.main / ".gitignore").write_text(f"/{pattern}\n")
            ignored = self.run_in(self.main, "git", "check-ignore", "--no-index", "--stdin",
                                  input="\n".join(paths)).stdout.split()
            grant = agent.ask(id=number, op="claim", path=pattern)
            self.assertTrue(grant["ok"], pattern)
            blocked = checker.ask(id=number, op="guard_check", paths=paths)["result"]["blocked"]
            # "a/**" is a spelling of "a", so it also covers a file of that name.
            itself = {grant["pattern"].removeprefix("~path/").replace("\\", "")}
            self.assertEqual({one["path"] for one in blocked} - itself, set(ignored) - itself,
                             pattern)
            agent.ask(id=f"end{number}", op="claim_release", path=pattern)

    def test_the_guard_refuses_only_the_commits_of_others(self) -> None:
        self.must(self.main, "guard", "install", "--as", "ada")
        self.must(self.main, "claim", "take", "--path", "src/parser")
        self.must(self.other, "claim", "take", "--path", "*.md")
        refused = self.commit(self.other, "src/parser/new fïle.c")
        self.assertIn("'src/parser/new fïle.c' is claimed by ada", refused.stderr)
        self.assertNotEqual(refused.returncode, 0)
        self.must(self.other, "git", "reset", "-q", "--hard")
        self.must(self.other, "git", "mv", "src/parser/lex.c", "lex.c")
        self.assertIn("by ada", self.run_in(self.other, "git", "commit", "-qm", "move").stderr)
        self.assertEqual(self.commit(self.other, "notes.md").returncode, 0)
        self.assertIn("claimed by other#", self.commit(self.main, "notes.md").stderr)
        self.assertEqual(self.commit(self.main, "src/parser/lex.c").returncode, 0)

        check = ("guard", "check", "parser/lex.c")
        self.assertEqual(self.run_in(self.other / "src", *check).returncode, 4)
        self.must(self.main / "src", *check, str(self.directory / "outside"))
        self.coordinator.end()
        offline = self.run_in(self.main, "guard", "check", "--staged", "--timeout", "100ms")
        self.assertEqual(offline.returncode, 5)
        self.assertRegex(offline.stderr, "coordinator.*--no-verify")

    def test_existing_hooks_keep_running_and_come_back(self) -> None:
        self.must(self.other, "claim", "take", "--path", "taken")
        for text in ("#!/bin/sh\ntouch ran\nexit 0\n",
                     "#!/usr/bin/env python3\nopen('ran', 'w')\n"):
            self.hook.parent.mkdir(exist_ok=True)
            self.hook.write_text(text)
            self.hook.chmod(0o755)
            for _ in range(2):
                self.must(self.main, "guard", "install")
            self.assertNotEqual(self.commit(self.main, "taken").returncode, 0)
            self.assertEqual(self.commit(self.main, "src/main.c").returncode, 0)
            os.remove(self.main / "ran")
            self.must(self.main, "guard", "install", "--remove")
            self.assertEqual(self.hook.read_text(), text)

    def test_the_guard_does_not_pass_what_it_may_not_read(self) -> None:
        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nkeys = ["plan/*"]\nallow = ["read", "write"]\n')
        self.serve("--memory", "--access-rules", rules)
        self.out("state", "put", "plan/a", "1")
        self.assertEqual(self.run_in(self.main, "guard", "check", "src/main.c").returncode, 7)

    def test_the_guard_checks_a_new_file_in_the_current_directory(self) -> None:
        (self.other / "README.md").touch()
        self.must(self.main, "claim", "take", "--path", "src/README.md")
        check = ("guard", "check", "README.md")
        self.assertEqual(self.run_in(self.other / "src", *check).returncode, 4)
        self.must(self.other, *check)

    def test_a_claim_on_a_link_names_the_link(self) -> None:
        for worktree in (self.main, self.other):
            (worktree / "link").symlink_to("src/main.c")
        (self.other / "alias").symlink_to("src/main.c")
        self.must(self.main, "claim", "take", "--path", "link")
        self.must(self.other, "guard", "check", "src/main.c", "alias")
        self.must(self.other, "git", "add", "link")
        for what in ("--staged", "link"):
            self.assertEqual(self.run_in(self.other, "guard", "check", what).returncode, 4)
        self.must(self.main, "claim", "take", "--path", "src/main.c")
        self.assertEqual(self.run_in(self.other, "guard", "check", "alias").returncode, 4)

    def test_a_dotted_directory_is_released_under_either_spelling(self) -> None:
        (self.main / "conf.d").mkdir()
        ada = self.attached_agent("ada")
        for taken, named in (("conf.d/", "conf.d"), ("conf.d", "conf.d/")):
            for op, path in (("claim", taken), ("claim_renew", named), ("claim_release", named)):
                self.assertTrue(ada.ask(id=op + taken, op=op, path=path)["ok"], (op, path))
        token = self.must(self.main, "claim", "take", "--path", "conf.d")
        self.must(self.other, "claim", "release", "--path", "conf.d", "--token", token)
        self.assertTrue(ada.ask(id="free", op="claim", path="conf.d")["ok"])

    def test_a_file_belongs_to_the_claim_that_covers_it(self) -> None:
        self.must(self.main, "claim", "take", "--path", "packages/chart.js", "--as", "ada")
        self.must(self.main, "claim", "take", "--path", "**/*.md", "--as", "bob")
        for file, codes in ("README.md", [4, 0, 4]), ("index.js", [0, 4, 4]):
            check = ("guard", "check", f"packages/chart.js/{file}", "--as")
            self.assertEqual([self.run_in(self.main, *check, name).returncode
                              for name in ("ada", "bob", "eve")], codes)

    def test_an_agent_sees_that_a_dotted_path_is_a_directory(self) -> None:
        (self.main / "chart.js").mkdir()
        self.must(self.other, "claim", "take", "--path", "**/*.md")
        for path, code in (('"chart.js"', "conflict"), ('["a.c","chart.js"]', "conflict"),
                           ('"new.js"', "committed")):
            done = self.run_in(self.main / "src", "agent", "run", "--id", "ada", "--drain", "1m",
                               input=f'{{"op":"claim","path":{path}}}\n')
            self.assertIn(f'"code":"{code}"', done.stdout)

    def test_mcp_warns_of_a_key_pattern_that_names_a_directory(self) -> None:
        for pattern, warns in ("src/parser/*", True), ("plan/*", False):
            call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {
                "name": "claim", "arguments": {"action": "claim", "pattern": pattern}}}
            reply = self.run_in(self.main, "mcp", input=json.dumps(call) + "\n").stdout
            self.assertEqual("not files" in reply, warns, reply)

    def test_a_key_counts_before_the_worktree_and_the_name(self) -> None:
        def key(name: str) -> list[str]:
            return ["--key", f"{self.directory}/{name}.key",
                    "--coordinator-key", f"{self.directory}/hive.key.pub"]

        self.issue_keys("ada", "bob")
        self.serve("--memory", "--key", "hive.key")
        self.must(self.main, "claim", "take", "--path", "src", *key("ada"))
        for named in ([], ["--as", "ada"]):
            check = ("guard", "check", "src/a.c", *named)
            self.must(self.main, *check, *key("ada"))
            self.assertEqual(self.run_in(self.main, *check, *key("bob")).returncode, 4)

    def test_installing_reports_what_changes_for_all_worktrees(self) -> None:
        install = ("guard", "install")
        self.assertNotIn("refuses", self.run_in(self.main, *install).stderr)
        refused = self.run_in(self.other, *install, "--as", "ada", "--swarm", "other")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("uses swarm 'default'", refused.stderr)
        self.must(self.other, *install, "--as", "ada")
        self.assertIn("replacing swarm 'default' for all worktrees",
                      self.run_in(self.main, *install, "--swarm", "other").stderr)
        self.assertIn("in any worktree", self.run_in(self.other, *install, "--remove").stderr)

    def test_installing_warns_if_no_coordinator_answers(self) -> None:
        self.coordinator.end()
        done = self.run_in(self.main, "guard", "install", "--timeout", "100ms")
        self.assertEqual(done.returncode, 0)
        self.assertIn("refuses commits until", done.stderr)

    def test_the_guard_says_what_to_do_when_the_program_has_moved(self) -> None:
        self.must(self.main, "guard", "install")
        guard = self.main / ".git/waggle-guard"
        guard.write_text(guard.read_text().replace(os.path.realpath(program.PROGRAM), "/moved"))
        tools = self.directory / "tools"
        tools.mkdir()
        (tools / "git").symlink_to(str(shutil.which("git")))
        done = subprocess.run(["/bin/sh", guard], cwd=self.main, env={"PATH": str(tools)},
                              text=True, capture_output=True, timeout=program.PATIENCE)
        self.assertEqual(done.returncode, 1)
        self.assertIn("run `waggle guard install` again", done.stderr)

    def test_alternatives_are_refused_unless_a_file_has_that_name(self) -> None:
        (self.main / "{a,b}").touch()
        for path in "lib/{a,b}.c", "v{1..3}", "*.@(c|h)", ":(file)*.{c,h}":
            done = self.run_in(self.main, "claim", "take", "--path", path)
            self.assertEqual((done.returncode, "alternatives" in done.stderr), (2, True))
        for path in "{a,b}", "lib/\\{a,b}.c", "{{app.name}}/a.c", "(shop)/{...rest}":
            self.must(self.main, "claim", "run", "--path", path, "--", "true")

    def test_the_documented_rules_allow_claiming_and_checking(self) -> None:
        rules = self.directory / "rules.toml"
        rules.write_text(
            '[[rule]]\nagents = ["*"]\nkeys = ["~path/docs", "~path/docs/*"]\nallow = ["claim"]\n'
            '[[rule]]\nagents = ["*"]\nkeys = ["~claim/~path/*"]\nallow = ["read"]\n')
        self.serve("--memory", "--access-rules", rules)
        for path in ("docs/a.md", "docs/"):
            self.must(self.main, "claim", "run", "--path", path, "--", "true")
        self.must(self.main, "claim", "take", "--path", "docs")
        self.assertEqual(self.run_in(self.main, "claim", "take", "--path", "src").returncode, 7)
        self.assertEqual(self.run_in(self.other, "guard", "check", "docs/a.md").returncode, 4)


if __name__ == "__main__":
    program.main()
