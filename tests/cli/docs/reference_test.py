"""The generated references are current and complete, and the completions work."""

import pathlib
import re
import subprocess

import program

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs" / "reference"
PAGES = {"cli": "cli.md", "config": "configuration.md", "operations": "operations.md",
         "replies": "replies.md"}


class Reference(program.Case):
    def test_the_pages_in_the_manual_are_current(self):
        for topic, page in PAGES.items():
            self.assertTrue(self.out("reference", topic) == (DOCS / page).read_text(),
                            f"run: waggle reference {topic} > docs/reference/{page}")

    def test_every_setting_is_described(self):
        settings = re.findall(r"(?m)^#(\w+) = ", self.out("config", "default"))
        self.assertIn("listen", settings)
        described = re.findall(r"(?m)^\| `(\w+)` \| `.*` \| \S.* \|$",
                               self.out("reference", "config"))
        self.assertEqual(described, settings)

    def test_every_format_has_every_command(self):
        commands = re.findall(r"(?m)^##+ (waggle .*)", self.out("reference", "cli"))
        self.assertIn("waggle state put", commands)
        for topic in ("man", "bash", "zsh", "fish"):
            text = self.out("reference", topic).replace("\\-", "-")
            self.assertEqual([command for command in commands if command not in text], [], topic)

    def test_bash_completes_commands_flags_and_choices(self):
        script = self.out("reference", "bash")
        script += 'COMP_WORDS=(waggle "$@"); COMP_CWORD=$#; _waggle; echo "${COMPREPLY[@]}"'
        for line, expected in (("sta", "state status"), ("--swarm x state p", "put patch"),
                               ("state put k --if", "--if-version --if-absent"),
                               ("state put --type j", "json"), ("--config s", "")):
            done = subprocess.run(["bash", "-c", script, "bash", *line.split()], text=True,
                                  capture_output=True, check=True, timeout=program.PATIENCE)
            self.assertEqual(done.stdout.strip(), expected, line)


if __name__ == "__main__":
    program.main()
