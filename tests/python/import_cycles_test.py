"""Keeps the Python package and both LangGraph packages free of import cycles.

Imports that serve only types count, and so do imports inside functions.
"""

import ast
import graphlib
import re
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path

BINDINGS = Path(__file__).resolve().parents[2] / "bindings"
RELATIVE_IMPORT = re.compile(r"""\b(?:from|import)[\s(]*["'](\.[^"']*)\.js["']""")


def python_module(path: Path) -> Path | None:
    candidates = (path / "__init__.py", path.with_suffix(".py"), path.with_suffix(".pyi"))
    return next(filter(Path.is_file, candidates), None)


def python_imports(file: Path, package: Path) -> Iterator[Path | None]:
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield python_module(package.parent.joinpath(*alias.name.split(".")))
        elif isinstance(node, ast.ImportFrom):
            base = file.parents[node.level - 1] if node.level else package.parent
            source = base.joinpath(*(node.module or "").split("."))
            for alias in node.names:  # each is a submodule, or a name in the source
                yield python_module(source / alias.name) or python_module(source)


def find_cycle(package: Path) -> list[str]:
    """Returns the files of one cycle, each of which imports the next, or an empty list."""
    graph = {file: set(filter(None, python_imports(file, package)))
             for pattern in ("*.py", "*.pyi") for file in package.rglob(pattern)}
    for file in package.rglob("*.ts"):
        graph[file] = {(file.parent / f"{name}.ts").resolve()
                       for name in RELATIVE_IMPORT.findall(file.read_text("utf-8"))}
    assert any(graph.values()), f"found no imports in {package}"
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        return [file.relative_to(package).as_posix() for file in reversed(error.args[1])]
    return []


class ImportCyclesTest(unittest.TestCase):
    def test_the_packages_have_no_import_cycle(self) -> None:
        for package in ("python/waggle", "typescript/src/langgraph"):
            with self.subTest(package):
                if cycle := find_cycle(BINDINGS / package):
                    self.fail(f"{' -> '.join(cycle)}; move the shared part down, or let the "
                              "lower module declare the interface that it needs")

    def test_each_form_of_import_closes_a_planted_cycle(self) -> None:
        for name, text in (
                ("sub/b.py", "if TYPE_CHECKING:\n    from ..a import A"),
                ("sub/b.py", "def f():\n    from .. import a"),
                ("sub/b.py", "from .. import A"),
                ("sub/b.py", "import package.a"),
                ("sub/b.pyi", "from package.a import A"),
                ("sub/b.ts", 'import type {\n  A,\n} from "../a.js";'),
                ("sub/b.ts", 'export * from "../a.js";'),
                ("sub/b.ts", 'type A = import("../a.js").A;')):
            with self.subTest(text), tempfile.TemporaryDirectory() as directory:
                package = Path(directory).resolve() / "package"
                (package / "sub").mkdir(parents=True)
                (package / "__init__.py").write_text("from .a import A")
                (package / "a.py").write_text("from .sub import b")
                (package / "a.ts").write_text('import "./sub/b.js";')
                (package / name).touch()
                self.assertEqual(find_cycle(package), [])
                (package / name).write_text(text)
                self.assertIn(name, find_cycle(package))


if __name__ == "__main__":
    unittest.main()
