"""The git repository that the team works on: a worktree for each agent, and the guard."""

import pathlib
import subprocess
from collections.abc import Iterable


class Repository:
    def __init__(self, directory: pathlib.Path, files: Iterable[str]) -> None:
        self.root = directory / "lead"
        (self.root / "src").mkdir(parents=True)
        for file in files:
            (self.root / file).touch()
        self.git("init", "--quiet", "--initial-branch", "main")
        self.git("config", "user.name", "Demo")
        self.git("config", "user.email", "demo@example.invalid")
        self.git("add", ".")
        self.git("commit", "--quiet", "--message", "Start")
        self.git("branch", "team")
        subprocess.run(["waggle", "guard", "install", "--as", "lead"], cwd=self.root, check=True,
                       capture_output=True)

    def git(self, *arguments: str) -> str:
        return subprocess.check_output(["git", *arguments], cwd=self.root, text=True)

    def add_worktree(self, agent: str) -> pathlib.Path:
        path = self.root.with_name(agent)
        self.git("worktree", "add", "--quiet", "--detach", str(path), "team")
        return path

    def try_commit(self, file: str) -> subprocess.CompletedProcess[str]:
        (self.root / file).write_text("a change by the lead\n")
        return subprocess.run(["git", "commit", "--message", "Meddle", "--", file], cwd=self.root,
                              capture_output=True, text=True)

    def lines(self, file: str) -> list[str]:
        return self.git("show", f"team:{file}").splitlines()

    def had_collisions(self) -> bool:
        return (self.root / ".git/collisions").exists()
