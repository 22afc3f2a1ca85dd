"""Python takes its defaults from the user's settings, and hides the secrets of its environment."""

import contextlib
import os
import subprocess
import unittest.mock

import program
import waggle
from program import PATIENCE


class Settings(program.Case):
    def setUp(self) -> None:
        super().setUp()
        environment = program.environment(HOME=self.directory, XDG_CONFIG_HOME=self.directory)
        self.enterContext(unittest.mock.patch.dict(os.environ, environment, clear=True))
        self.file = self.directory / "waggle" / "waggle.toml"
        self.file.parent.mkdir()

    def test_arguments_override_variables_which_override_the_file(self) -> None:
        self.serve("--memory")
        for name in ("file", "variable"):
            self.out("keys", "group", name, "--for", f"{name}/*")
        self.file.write_text(f'[client]\ncoordinator = "{self.endpoint}"\nswarm = "bees"\n'
                             f'timeout = "{PATIENCE}s"\ngroup_keys = ["~/file"]\n')

        def sealed_by(agent: waggle.Agent) -> list[str]:
            with agent:
                self.assertEqual((agent.swarm, agent.timeout), ("bees", PATIENCE))
                for name in ("file", "variable"):
                    agent.put(f"{name}/{agent.id}", "text")
            listed = self.json("state", "ls", "--swarm", "bees", "--config", os.devnull)
            return [one["key"] for one in listed["records"]
                    if one["key"].endswith(agent.id) and one["type"] == "sealed"]

        self.assertEqual(sealed_by(waggle.Agent("ada")), ["file/ada"])
        os.environ["WAGGLE_GROUP_KEYS"] = "~/variable"
        self.assertEqual(sealed_by(waggle.Agent("bob")), ["variable/bob"])
        self.assertEqual(sealed_by(waggle.Agent("eve", group_keys=[])), [])

    def test_a_guarded_worktree_chooses_the_swarm_as_it_does_for_commands(self) -> None:
        self.serve("--memory")
        subprocess.run(["git", "init", "-q", self.directory], check=True)
        self.out("guard", "install", "--as", "bob", "--swarm", "project")
        with contextlib.chdir(self.directory):
            with waggle.Agent("ada", timeout=PATIENCE) as ada, ada.hold(path="parser.c"):
                self.assertEqual(len(self.json("claim", "ls")["claims"]), 1)
            with waggle.Agent("ada", swarm="named", timeout=PATIENCE) as ada:
                self.assertEqual(ada.swarm, "named")

    def test_the_users_keys_open_their_coordinator_and_spare_an_embedded_one(self) -> None:
        self.issue_keys("ada")
        self.serve("--memory", "--key", self.directory / "hive.key")
        os.environ.update(WAGGLE_KEY="~/ada.key", WAGGLE_COORDINATOR_KEY="~/hive.key.pub")
        with waggle.SwarmCoordinator() as embedded:
            for coordinator in (self.endpoint, embedded):
                with waggle.Agent("ada", coordinator, timeout=PATIENCE) as ada:
                    ada.put("plan", "north")

    def test_settings_that_cannot_be_used_are_refused(self) -> None:
        nobody = f"ipc://{self.directory}/nobody"
        for text, message in (('group_key = ["a"]', "waggle.toml:2: unknown key 'group_key'"),
                              ("group_keys = 1", "waggle.toml:2: client.group_keys"),
                              ("group_keys = [", "expected TOML"),
                              ('group_keys = ["~/missing"]', "missing")):
            self.file.write_text(f"[client]\n{text}")
            with self.assertRaisesRegex(waggle.WaggleError, message):
                waggle.Agent("ada", nobody, offline=True)

    def test_a_failure_holds_no_part_of_a_secret(self) -> None:
        self.serve("--memory")
        secret = os.environ["MODEL_API_KEY"] = "Zq" * 20
        ada = self.enterContext(waggle.Agent("ada", self.endpoint, timeout=PATIENCE))

        def work(task: waggle.Task) -> None:
            raise OSError(f"{secret} " * 500)

        ada.task_add("call", task_id="t", retries=0)
        with self.assertLogs("waggle"):
            ada.work(work)
        failure = self.json("task", "show", "t")["failures"][0]
        for text in (failure["why"], failure["output"]):
            self.assertIn("*** ***", text)
            self.assertNotIn("Zq", text)


if __name__ == "__main__":
    program.main()
