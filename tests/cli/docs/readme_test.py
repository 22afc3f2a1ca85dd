"""Runs the manual's examples and checks its links. CONTRIBUTING.md gives the conventions."""

import dataclasses
import functools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from program import PATIENCE, PROGRAM, Case, Stream, environment, main

ROOT = pathlib.Path(__file__).resolve().parents[3]
PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("bench/*.md"), *ROOT.glob("docs/**/*.md")])
INDEX = ROOT / "docs/README.md"
GENERATED = {ROOT / f"docs/reference/{name}.md"
             for name in ("cli", "configuration", "operations", "replies")}
HANDWRITTEN = [page for page in PAGES if page not in GENERATED]
HTTP_PORT = ":4680"  # in the manual; the tests use a free port instead
FENCE = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)


@dataclasses.dataclass
class Step:
    command: str
    output: str = ""


def blocks(page, language):
    return [body for name, body in FENCE.findall(page.read_text("utf-8")) if name == language]


def steps_of(transcript):
    steps = []
    for line in transcript.splitlines():
        if line.startswith("$ "):
            steps.append(Step(line[2:]))
        elif line.startswith(">"):
            steps[-1].command += "\n" + line[2:]
        else:
            steps[-1].output += line + "\n"
    return steps


def prose(page):
    return FENCE.sub("", page.read_text("utf-8"))


@functools.cache
def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(page):
    """Yields the file and anchor of each relative link."""
    for link in re.findall(r"\]\(([^):\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page))):
        path, _, anchor = link.partition("#")
        yield (page.parent / path).resolve() if path else page, anchor


class Shell:
    """One bash process whose home and default coordinator are inside `directory`."""

    def __init__(self, directory):
        self.directory = directory
        self.status = 0
        self.count = 0
        self.http_port = ":0"
        (directory / "bin").mkdir()
        (directory / "bin/waggle").symlink_to(os.path.abspath(shutil.which(PROGRAM)))
        endpoint = f"ipc://{directory}/socket"
        env = environment(
            PATH=f"{directory}/bin:{os.environ['PATH']}", HOME=directory,
            XDG_DATA_HOME=directory, XDG_CONFIG_HOME=directory, WAGGLE_LISTEN=endpoint,
            WAGGLE_COORDINATOR=endpoint, WAGGLE_TIMEOUT=f"{int(PATIENCE) - 5}s", no_proxy="*")
        self.process = subprocess.Popen(
            ["bash", "-o", "pipefail"], cwd=directory, env=env, text=True, start_new_session=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.statuses = Stream(self.process.stdout)

    def run(self, command):
        """Returns standard output and standard error, and sets `status`."""
        # Each command has its own files, because background jobs keep writing to theirs.
        self.count += 1
        command = command.replace(HTTP_PORT, self.http_port)
        out, err = (self.directory / f".{self.count}.{name}" for name in ("out", "err"))
        print(f"(exit {self.status}); {{ {command}\n}} </dev/null >'{out}' 2>'{err}'; echo $?",
              file=self.process.stdin, flush=True)
        status = self.statuses.next(time.monotonic() + PATIENCE)
        if status is None:
            raise AssertionError(f"the shell exited at: {command}")
        self.status = int(status)
        return out.read_text(), err.read_text()

    def find_http_port(self):
        """Looks for the port in the ready line of the last command, a coordinator."""
        output = "".join(file.read_text() for file in self.directory.glob(f".{self.count}.*"))
        if match := re.search(r"http://127.0.0.1(:\d+)\D", output):
            self.http_port = match[1]
        return match

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(timeout=PATIENCE)
        self.process.stdin.close()


class Examples(Case):
    def play(self, transcript):
        shell = Shell(self.directory)
        self.addCleanup(shell.close)
        if "$ waggle serve" not in transcript:
            transcript = "$ waggle serve &\n" + transcript
        steps = steps_of(transcript)
        for step, following in zip(steps, steps[1:] + [Step("")]):
            out, err = shell.run(step.command)
            context = f"\n$ {step.command}\n{out}{err}"
            if following.command != "echo $?":
                self.assertEqual(shell.status, 0, context)
            if step.output:
                pattern = ".*".join(map(re.escape, step.output.strip().split("...")))
                self.assertRegex(out.strip(), rf"(?s)\A{pattern}\Z", context)
            if step.command.endswith("&"):
                self.wait_until_started(shell, step.command)

    def wait_until_started(self, shell, command):
        """Stands in for the time that a reader takes to type the next command."""
        if "waggle serve" in command:
            if HTTP_PORT in command:
                self.until(shell.find_http_port, command)
            _, err = shell.run("waggle status")
            self.assertEqual(shell.status, 0, f"{command}: {err}")
        elif agent := re.search(r"waggle agent run .*> *(\S+) &$", command, re.S):
            log = self.directory / agent[1]
            events = ['"attached"']
            if "offer" in command[:agent.start()]:
                events.append('"offered"')
            self.until(lambda: log.exists() and all(e in log.read_text() for e in events), command)

    def test_a_failing_command_is_noticed(self):
        with self.assertRaisesRegex(AssertionError, "3 != 0"):
            self.play("$ waggle state get absent\n")

    def test_wrong_output_is_noticed(self):
        with self.assertRaisesRegex(AssertionError, "south"):
            self.play("$ waggle state put plan north\n$ waggle state get plan\nsouth\n")


def add_example_tests():
    for page in HANDWRITTEN:
        if transcript := "".join(blocks(page, "console")):
            name = re.sub(r"\W", "_", str(page.relative_to(ROOT).with_suffix("")).lower())
            setattr(Examples, f"test_commands_of_{name}_work",
                    lambda self, transcript=transcript: self.play(transcript))


add_example_tests()


class Pages(Case):
    def test_readme_and_guides_have_examples(self):
        for page in [ROOT / "README.md", *ROOT.glob("docs/start/*.md")]:
            self.assertTrue(blocks(page, "console") or blocks(page, "python"), page)

    def test_feature_pages_and_known_limitations_stay_short(self):
        for page in ROOT.glob("docs/features/*.md"):
            self.assertLessEqual(len(page.read_text("utf-8").split()), 1500, page)
        entries = prose(ROOT / "docs/reference/known-limitations.md").count("\n- ")
        self.assertIn(entries, range(1, 41))

    def test_relative_links_resolve(self):
        broken = [f"{page.relative_to(ROOT)}: {os.path.relpath(target, ROOT)}#{anchor}"
                  for page in PAGES for target, anchor in links(page)
                  if not target.exists() or (anchor and anchor not in anchors(target))]
        self.assertEqual(broken, [])

    def test_readme_links_to_the_index_and_every_guide(self):
        linked = {target for target, _ in links(ROOT / "README.md")}
        self.assertEqual({INDEX, *ROOT.glob("docs/start/*.md")} - linked, set())

    def test_index_links_to_every_page(self):
        linked = {target for target, _ in links(INDEX)}
        self.assertEqual(set(ROOT.glob("docs/**/*.md")) - {INDEX} - linked, set())

    def test_cpp_guide_lists_every_public_header(self):
        listed = set(re.findall(r"`(\w+\.h)`", prose(ROOT / "docs/clients/cpp.md")))
        self.assertEqual({header.name for header in ROOT.glob("include/waggle/*.h")}, listed)

    def test_configuration_examples_are_valid(self):
        file = self.directory / "example.toml"
        file.touch(mode=0o600)
        self.out("keys", "new", "coordinator.key")
        for page in HANDWRITTEN:
            for block in blocks(page, "toml"):
                with self.subTest(page=page.name, block=block):
                    file.write_text(block.replace("/etc/waggle", str(self.directory)))
                    if "[[rule]]" in block:
                        self.serve("--memory", "--access-rules", file).end()
                    else:
                        self.expect(0, "config", "check", file)


if __name__ == "__main__":
    main()
