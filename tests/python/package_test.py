"""Keeps the generated methods, the two agents, the manual and the example in step."""

import inspect
import pathlib
import re
import subprocess
import sys

import waggle
from program import PATIENCE, PROGRAM, Case, main

ROOT = pathlib.Path(__file__).resolve().parents[2]


class PackageTest(Case):
    def python(self, *arguments):
        return subprocess.check_output([sys.executable, *arguments], cwd=self.directory, text=True,
                                       timeout=PATIENCE)

    def test_the_generated_modules_are_current(self):
        for name in ("operations", "replies"):
            script, module = (f"bindings/python/{part}{name}.py"
                              for part in ("generate_", "waggle/"))
            generated = self.python("-B", ROOT / script, PROGRAM)
            self.assertTrue(generated == (ROOT / module).read_text(),
                            f"run: python3 {script} {PROGRAM} > {module}")

    def test_both_agents_have_the_same_methods(self):
        def methods(kind):
            return {name: dict(inspect.signature(method).parameters)
                    for name, method in inspect.getmembers(kind, inspect.isfunction)
                    if name[0] != "_" and name != "connect"}

        self.assertEqual(methods(waggle.Agent), methods(waggle.AsyncAgent))

    def test_the_manual_prints_what_its_comments_say(self):
        for page in ("README.md", "docs/clients/python.md", "docs/start/guarantees.md",
                     "docs/start/use-python.md"):
            text = (ROOT / page).read_text("utf-8")
            code = "".join(re.findall(r"^```python\n(.*?)^```", text, re.M | re.S))
            self.assertEqual(self.python("-c", code).splitlines(),
                             re.findall(r"print\(.*  # (.*)", code))

    def test_a_copy_without_a_module_for_this_python_says_so(self):
        done = subprocess.run([sys.executable, "-BSc", "import waggle"], text=True,
                              cwd=ROOT / "bindings/python", capture_output=True, timeout=PATIENCE)
        self.assertIn(f"has no native module for {sys.implementation.cache_tag}", done.stderr)

    def test_a_blocking_program_loads_neither_asyncio_nor_the_reply_types(self):
        self.serve("--memory")
        loaded = self.python("-c", f"""if True:
            import sys, waggle
            with waggle.Agent("ada", "{self.endpoint}", timeout={PATIENCE}) as ada:
                ada.put("k", 1)
            print(*sys.modules)""").split()
        self.assertFalse({"asyncio", "waggle.replies"} & set(loaded))
        self.assertTrue(all(hasattr(waggle, name) for name in waggle.__all__))

    def test_the_example_runs(self):
        self.assertEqual(self.python(ROOT / "examples/python_swarm.py"),
                         "vote: approved\npages: 127\nregions: ['north', 'south', 'west']\n")


if __name__ == "__main__":
    main()
