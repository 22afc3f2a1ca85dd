"""Runs one LangGraph thread in two processes. One is killed, and then the coordinator."""

import argparse
import contextlib
import tempfile
from pathlib import Path

from langgraph_setup import Child, coordinator, installed, started

PAGES = 6


def worker_command(build: Path, language: str | None) -> tuple[list[str | Path], str]:
    """The command, and the field of the `ready` event that has its address."""
    if language != "typescript":
        if python := installed(build, "python"):
            return [python, "-B", Path(__file__).with_name("worker.py")], "endpoint"
        if language:
            raise SystemExit("install LangGraph for Python, or pass --language typescript")
        print("Using the TypeScript worker instead.")
    return ["node", Path(str(installed(build, "typescript")), "worker.mjs")], "http"


def expect(worker: Child, line: str) -> None:
    if (got := worker.read()) != line:
        raise SystemExit(f"expected {line!r} from the worker, but got {got!r}")


def read_pages(worker: Child, name: str, *pages: int) -> None:
    for page in pages:
        expect(worker, f"reading {page}")
        worker.write("go on")
        print(f"  {name} reads page {page}.")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev demo langgraph", description=__doc__)
    parser.add_argument("build", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--language", choices=("python", "typescript"),
                        help="of the workers (default: Python if it has or can get LangGraph)")
    options = parser.parse_args()
    build = options.build
    command, address = worker_command(build, options.language)
    with contextlib.ExitStack() as stack:
        data = Path(stack.enter_context(tempfile.TemporaryDirectory()), "store")
        server, ready = stack.enter_context(coordinator(build, data))
        ada = stack.enter_context(started(build, *command, ready[address]))
        expect(ada, "waiting")
        print(f"ada holds the thread. Her model asks for {PAGES} pages, one at a time.")
        read_pages(ada, "ada", 1, 2)
        expect(ada, "reading 3")
        bob = stack.enter_context(started(build, *command, ready[address]))
        expect(bob, "waiting")
        print("bob wants the same thread, and waits.")
        ada.kill()
        print("ada is killed while she reads page 3. When her claim expires, bob resumes there.")
        read_pages(bob, "bob", 3, 4)
        expect(bob, "reading 5")
        server.kill()
        bob.write("go on")
        print("  bob reads page 5.\nThe coordinator is killed before he can save that step.")
        stack.enter_context(coordinator(build, data, ready))
        print("It restarts. bob still holds the thread, and saves the step.")
        read_pages(bob, "bob", 6)
        messages = ["question", *(f"{kind}-{page}" for page in range(1, PAGES + 1)
                                  for kind in ("ask", "page")), "answer"]
        expect(bob, " ".join(["done", *messages]))
        print(f"The thread has all {len(messages)} messages, each once and in order. "
              "No finished step ran again.")


if __name__ == "__main__":
    main()
