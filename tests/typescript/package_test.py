"""Installs the packed package in an empty project, and uses it as its users do."""

import importlib.util
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from program import PATIENCE, PROGRAM, Case, main

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SOURCE = ROOT / "bindings/typescript"
BUILT = pathlib.Path(os.environ["WAGGLE_TYPESCRIPT"])
PAGE = ROOT / "docs/clients/typescript.md"
MANUAL = "\n".join(re.findall(r"^```ts\n(.*?)^```$", PAGE.read_text(),
                              re.M | re.S))


def run(*command, cwd=None):
    done = subprocess.run(command, cwd=cwd, text=True, capture_output=True, timeout=4 * PATIENCE,
                          stdin=subprocess.DEVNULL)
    if done.returncode != 0:
        raise AssertionError(f"{command} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


class InstalledPackage(Case):
    @classmethod
    def setUpClass(cls):
        cls.project = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.project / "package.json").write_text('{"type": "module"}')
        [tarball] = BUILT.glob("*.tgz")
        run("npm", "install", "--offline", "--no-audit", "--no-fund", tarball, cwd=cls.project)
        (cls.project / "manual.ts").write_text(MANUAL.replace('"http://127.0.0.1:4680"', "url")
                                               + "declare const url: string;\n")
        for name in ("round.ts", "types.ts"):
            shutil.copy(HERE / name, cls.project)
        run(BUILT / "node_modules/.bin/tsc", "--strict", "--module", "nodenext",
            "--skipDefaultLibCheck", "manual.ts", "round.ts", "types.ts", cwd=cls.project)

    def run_script(self, name, coordinator):
        url = json.dumps(coordinator.ready["http"])
        return run("node", "-e", f"globalThis.url = {url}; import('./{name}.js')",
                   cwd=self.project)

    def test_it_brings_no_other_package(self):
        self.assertEqual([path.name for path in self.project.glob("node_modules/[!.]*")],
                         ["waggle-swarm"])

    def test_the_examples_of_the_manual_print_what_they_say(self):
        expected = re.findall(r"console\.log\(.*// (.*)", MANUAL)
        self.assertGreater(len(expected), 4)
        output = self.run_script("manual", self.serve("--memory", "--http", "127.0.0.1:0"))
        self.assertEqual(output.splitlines(), expected)

    def test_a_commonjs_project_gets_the_same_classes_from_require_and_import(self):
        folder = self.project / "commonjs"
        folder.mkdir()
        (folder / "package.json").write_text("{}")
        shutil.copy(HERE / "commonjs.ts", folder / "main.ts")
        run(BUILT / "node_modules/.bin/tsc", "--strict", "--module", "node16",
            "--skipDefaultLibCheck", "main.ts", cwd=folder)
        coordinator = self.serve("--memory", "--http", "127.0.0.1:0")
        self.assertEqual(json.loads(self.run_script("commonjs/main", coordinator)),
                         {"state": "dead", "caught": True, "copies": []})

    def test_it_joins_a_crdt_round_beside_a_python_and_a_cpp_agent(self):
        if importlib.util.find_spec("waggle") is None:
            self.skipTest("the Python package is not built")
        import waggle

        coordinator = self.serve("--memory", "--http", "127.0.0.1:0", config=(
            '[[policy]]\nprefix = "crawl/"\nstrategy = "crdt"\n'))
        cpp = self.attached_agent("cpp")
        cpp.ask(id=1, op="offer", key="crawl/pages", value=100, crdt="counter")
        cpp.ask(id=2, op="offer", key="crawl/regions", value=["north"])
        offers = [waggle.Offer("crawl/pages", 20, crdt="counter"),
                  waggle.Offer("crawl/regions", ["south"])]
        merged = {"crawl/pages": 123, "crawl/regions": ["north", "south", "west"]}
        with waggle.Agent("python", self.endpoint, timeout=PATIENCE,
                          on_state_request=lambda request: offers) as python:
            seen = json.loads(self.run_script("round", coordinator))
            self.assertEqual(seen["answered"], ["cpp", "python", "typescript"])
            self.assertEqual(seen["values"], merged)
            for key, value in merged.items():
                at_least = seen["revision"]
                self.assertEqual(python.get_record(key, at_least=at_least).value, value)
                self.assertEqual(cpp.ask(id=key, op="get", key=key, at_least=at_least)["value"],
                                 value)


class Sources(Case):
    def test_the_generated_code_is_current(self):
        run(sys.executable, "-B", SOURCE / "generate.py", PROGRAM, self.directory)
        for file in (SOURCE / "src/generated").iterdir():
            self.assertTrue(file.read_text() == (self.directory / file.name).read_text(),
                            f"{file} is out of date; run ./dev generate")

    def test_the_package_has_the_version_of_the_program(self):
        self.assertEqual(json.loads((SOURCE / "package.json").read_text())["version"],
                         self.json("version")["version"])


if __name__ == "__main__":
    main()
