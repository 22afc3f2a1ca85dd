"""With a data directory, `--on-change` misses no key, whatever ends or delays it."""

import json
import subprocess
from typing import Any

import program

RECORD = "cat >> seen"
# Waits for the file `go`, and gives up if the test's directory is gone.
GATE = "touch started; while [ -e started ] && [ ! -e go ]; do sleep 0.05; done"


class ChangeBacklog(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.serve()
        (self.directory / "seen").touch()

    def mirror(self, command: str, *options: str) -> program.Process:
        mirror: program.Process = self.attached_agent(
            "mirror", "--data", "mirror", "--on-change", command, *options,
            stderr=subprocess.DEVNULL)
        mirror.ask(op="delta")
        return mirror

    def write(self, *calls: dict[str, Any]) -> None:
        self.out("agent", "run", "--id", "shop", "--drain", "1m",
                 input="".join(json.dumps(call) + "\n" for call in calls))

    def handle_backlog(self, *options: str) -> list[tuple[str, Any]]:
        """Runs the handler without a coordinator, and returns the keys and values that it got."""
        (self.directory / "seen").write_text("")
        self.out("agent", "run", "--id", "mirror", "--data", "mirror", "--on-change", RECORD,
                 "--coordinator", "ipc://nobody", "--drain", "2m", *options)
        events = map(json.loads, (self.directory / "seen").read_text().splitlines())
        return [(event.get("key", event["event"]), event.get("value")) for event in events]

    def test_a_killed_agent_gets_the_latest_values_and_deletions_once(self) -> None:
        for options in ((), ("--subscribe", "k/*")):
            with self.subTest(options=options):
                mirror = self.mirror(GATE, *options)
                for key, value in (("k/b", 1), ("k/gone", 1), ("k/a", 1), ("k/b", 2)):
                    self.write({"op": "put", "key": key, "value": value})
                    mirror.ask(op="delta")
                self.write({"op": "delete", "key": "k/gone"})
                mirror.ask(op="delta")
                mirror.end()
                self.assertEqual(self.handle_backlog(*options),
                                 [("k/a", 1), ("k/b", 2), ("k/gone", None)])
                self.assertEqual(self.handle_backlog(*options), [])
                self.write({"op": "delete", "key": "k/a"}, {"op": "delete", "key": "k/b"})

    def test_a_clear_precedes_the_later_changes(self) -> None:
        mirror = self.mirror(GATE, "--drain", "0s")
        self.out("state", "put", "old", "1")
        mirror.ask(op="delta")
        self.out("clear", "--yes")
        self.out("state", "put", "new", "2")
        mirror.ask(op="delta")
        mirror.close_input()
        self.assertEqual(mirror.wait(), 0)
        self.assertEqual(self.handle_backlog(), [("cleared", None), ("new", "2")])

    def test_a_handler_that_lags_beyond_its_queue_misses_nothing(self) -> None:
        command = f'[ -e go ] || {{ {GATE}; }}; echo "$WAGGLE_CHANGED_KEY" >> seen'
        mirror = self.mirror(command, "--drain", "2m")
        keys = [f"k/{number}" for number in range(4200)]
        self.write(*({"op": "put", "key": key, "value": 1} for key in keys))
        mirror.ask(op="delta")
        (self.directory / "go").touch()
        mirror.close_input()
        self.assertEqual(mirror.process.wait(program.HANG_LIMIT), 0)
        self.assertCountEqual((self.directory / "seen").read_text().split(), keys)

    def test_without_a_directory_dropped_changes_fail_the_agent(self) -> None:
        mirror = self.attached_agent("mirror", "--on-change", GATE, "--drain", "2m")
        self.write(*({"op": "put", "key": f"k/{n}", "value": "x" * 900_000} for n in range(80)))
        mirror.wait_for("on_change_lagged")
        (self.directory / "go").touch()
        mirror.close_input()
        self.assertEqual(mirror.wait(), 5)


if __name__ == "__main__":
    program.main()
