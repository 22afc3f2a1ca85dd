"""The life-cycle table of docs/features/workers.md, against every kind of worker.

Each program in workers/ takes a grace time in milliseconds and a number of tasks. It runs the task
`t`, and prints "t: OUTCOME" on standard error. It then stays in the swarm until its input ends. The
work creates the file `started`, and does as its title says:

    succeed         waits for the file `go`, creates `finished`, and returns 7
    hang            waits until it is told to stop, creates `stopping`, waits for `go`, and fails
    report          completes the task with the result 1, and continues as for "succeed"
    fail, give up   fails the attempt, or the task for good
    large, huge     returns a result that the coordinator refuses, or that is too large to send
    garbled         returns a result that cannot be encoded
    exit            ends without an ordinary error, as by sys.exit()
    ramble          fails with a message of 3,000 characters
    child           runs workers/child.sh, and fails when that ends
    ignore          ignores that it is told to stop, and fails after `go`
    return          appends a line to `runs`, and gives the task back
    look            returns its attempt number, the outcome of `before`, and the omitted results
"""

import contextlib
import dataclasses
import os
import pathlib
import signal
import sys
import time
import urllib.parse
from collections.abc import Callable

import program

WORKERS = pathlib.Path(__file__).with_name("workers")
TTL = "10m"  # so that no row passes merely because a claim expired or was renewed
SHORT_TIMEOUT = 3
LONG_GRACE = 600_000
RULES = """
[[rule]]
agents = ["*"]
keys = ["~claim/*", "~task/t", "~task/before"]
allow = ["read"]
[[rule]]
agents = ["*"]
keys = ["~task/*"]
allow = [%s]
"""


class Scene(program.Case):
    heartbeat = "1s"
    worker: program.Process

    def begin(self, *arguments: str) -> None:
        self.server = self.serve("--http", "127.0.0.1:0", *arguments)
        self.url = self.server.ready["http"]

    def start_worker(self, row: "Row") -> program.Process:
        raise NotImplementedError

    def reached(self, name: str) -> None:
        self.until((self.directory / name).exists, f"the work creates '{name}'")

    def go(self) -> None:
        (self.directory / "go").touch()

    def go_once_stopping(self) -> None:
        self.reached("stopping")
        self.go()

    def cancel(self) -> None:
        self.out("task", "add", "next", "--id", "next", "--group", "g", "--concurrency", 1)
        self.out("task", "cancel", "t")
        self.reached("stopping")
        self.expect(3, "task", "claim")
        self.go()
        self.out("task", "claim", "--wait", "30s")

    def cancel_and_go(self) -> None:
        self.out("task", "cancel", "t")
        self.go()

    def take_away(self) -> None:
        self.out("claim", "release", "~task/t", "--token", self.json("task", "show", "t")["token"])
        self.go_once_stopping()

    def serve_again(self) -> None:
        self.serve("--http", urllib.parse.urlsplit(self.url).netloc, listen=self.endpoint)

    def finish_during_outage(self) -> None:
        self.server.end()
        self.go()
        self.reached("finished")
        time.sleep(SHORT_TIMEOUT + 0.5)
        self.serve_again()

    def finish_after_outage(self) -> None:
        self.server.end()
        self.serve_again()
        self.await_reconnect()
        self.go()

    def stop_during_outage(self) -> None:
        self.server.end()
        self.go_once_stopping()
        self.serve_again()
        self.until(lambda: self.json("task", "show", "t").get("attempts"), "the attempt is counted")

    def await_reconnect(self) -> None:
        self.until(lambda: self.json("agent", "ls")["agents"], "the worker joins again")

    def cancel_after_outage(self) -> None:
        self.server.end()
        self.serve_again()
        self.await_reconnect()
        self.cancel()

    def interrupt(self, number: int = signal.SIGINT) -> None:
        self.worker.signal(number)
        self.go_once_stopping()

    def terminate(self) -> None:
        self.interrupt(signal.SIGTERM)

    def interrupt_during_outage(self) -> None:
        self.server.end()
        self.interrupt()
        self.release_after_exit()

    def release_after_exit(self) -> None:
        self.worker.close_input()
        self.worker.wait()
        self.assertNotIn("given back", self.worker.messages)
        self.serve_again()
        self.out("claim", "release", "~task/t", "--token", self.json("task", "show", "t")["token"])

    def interrupt_and_go(self) -> None:
        self.worker.signal(signal.SIGINT)
        self.go()

    def child(self) -> int:
        self.reached("child")
        return int((self.directory / "child").read_text())

    def terminate_child(self) -> None:
        os.kill(self.child(), signal.SIGTERM)

    def stop_service(self) -> None:
        child = self.child()
        self.worker.signal(signal.SIGTERM)
        with contextlib.suppress(ProcessLookupError):
            os.kill(child, signal.SIGTERM)

    def drain(self) -> None:
        """The child lives long enough that its failure is not attributed to the signal."""
        self.child()
        self.worker.signal(signal.SIGTERM)
        time.sleep(3)
        self.go()

    def drain_and_go(self) -> None:
        self.worker.signal(signal.SIGTERM)
        self.out("task", "add", "fail", "--id", "next")
        self.go()
        self.worker.close_input()
        self.worker.process.wait(program.PATIENCE)
        self.assertNotIn("failures", self.json("task", "show", "next"))

    def drain_through_launcher(self) -> None:
        self.worker.signal(signal.SIGTERM)
        time.sleep(0.02)  # or the kernel merges the two
        self.drain_and_go()

    def drain_during_outage(self) -> None:
        self.server.end()
        self.go()
        self.reached("finished")
        self.worker.signal(signal.SIGTERM)
        self.release_after_exit()

    def outlast_work(self) -> None:
        self.out("task", "add", "give up", "--id", "next")
        self.notice_hung_work()
        self.assertIn("hopeless", self.expect(1, "task", "wait", "next").stderr)
        self.go()

    def notice_hung_work(self) -> None:
        self.worker.wait_for_message("has not stopped, and is abandoned")

    def await_second_run(self) -> None:
        runs = self.directory / "runs"
        self.until(lambda: runs.exists() and runs.read_text() == "\n\n", "the second run")
        pause = runs.stat().st_mtime - (self.directory / "rules").stat().st_mtime
        self.assertGreater(pause, 0.9)  # a slow machine only lengthens it

    def forbid_reports(self) -> None:
        (self.directory / "rules").write_text(RULES % '"claim"')
        self.server.signal(signal.SIGHUP)
        self.until(lambda: self.waggle("task", "retry", "t").returncode == 7, "the reload")

    def forbid_reports_and_go(self) -> None:
        self.forbid_reports()
        self.go()
        self.worker.wait_for_message("may not write")
        self.worker.close_input()
        self.assertNotEqual(self.worker.process.wait(program.PATIENCE), 0)
        if token := self.json("task", "show", "t").get("token"):  # `task run` lets it expire
            self.out("claim", "release", "~task/t", "--token", token)

    def end_attempt(self, task_id: str, report: str) -> None:
        token = self.json("task", "claim", "--of", task_id)["token"]
        self.out("state", "put", f"~task/{task_id}", report, "--type", "json", "--token", token)

    def end_dependencies(self) -> None:
        self.end_attempt("before", '{"state":"failed","retry":false}')
        self.end_attempt("secret", '{"state":"done","result":1}')
        self.end_attempt("t", '{"state":"failed","retry_after_ms":0}')

    def await_warning(self) -> None:
        self.worker.wait_for_message("runs without the result of 'secret'")

    def await_refusal(self) -> None:
        self.worker.wait_for_message("not report")


@dataclasses.dataclass(frozen=True)
class Row:
    work: str
    event: Callable[[Scene], None] | None
    outcome: str | None  # None: not checked, as when a signal ends the worker
    state: str
    attempts: int = 0
    result: int | str | None = None
    why: str = ""
    flags: tuple[str, ...] = ()
    timeout: str = program.REQUEST_TIMEOUT
    grace: int = 0
    count: int = 1
    rules: bool = False
    after: tuple[str, ...] = ()
    prepare: Callable[[Scene], None] | None = None
    starts: bool = True


TABLE = {
    "work_that_returns_completes_the_task": Row("succeed", Scene.go, "done", "done", result=7),
    "work_that_fails_counts_as_an_attempt": Row("fail", None, "failed", "open", 1, why="broken"),
    "work_can_fail_the_task_for_good": Row("give up", None, None, "dead", 1, why="hopeless"),
    "cancelled_work_stops_and_keeps_its_place_until_then": Row(
        "hang", Scene.cancel, "cancelled", "cancelled"),
    "the_result_of_cancelled_work_is_dropped": Row(
        "succeed", Scene.cancel_and_go, "cancelled", "cancelled"),
    "work_stops_at_its_deadline": Row(
        "hang", Scene.go_once_stopping, "timed out", "open", 1, why="deadline",
        flags=("--deadline", "3s")),
    "work_stops_at_its_deadline_during_an_outage": Row(
        "hang", Scene.stop_during_outage, "timed out", "open", 1, why="deadline",
        flags=("--deadline", "3s")),
    "work_stops_when_its_claim_is_lost": Row("hang", Scene.take_away, "lost", "open"),
    "work_that_finishes_during_an_outage_is_reported": Row(
        "succeed", Scene.finish_during_outage, "done", "done", result=7,
        timeout=f"{SHORT_TIMEOUT}s"),
    "work_continues_across_an_outage": Row(
        "succeed", Scene.finish_after_outage, "done", "done", result=7),
    "a_cancellation_arrives_after_an_outage": Row(
        "hang", Scene.cancel_after_outage, "cancelled", "cancelled"),
    "sigint_returns_the_task": Row("hang", Scene.interrupt, None, "open"),
    "sigterm_returns_the_task": Row("hang", Scene.terminate, None, "open"),
    "a_task_is_not_called_returned_without_an_answer": Row(
        "hang", Scene.interrupt_during_outage, None, "open", timeout=f"{SHORT_TIMEOUT}s"),
    "interrupted_work_that_succeeds_is_reported": Row(
        "succeed", Scene.interrupt_and_go, None, "done", result=7),
    "a_report_by_the_work_stands": Row("report", Scene.go, "done", "done", result=1),
    "a_result_that_is_too_large_fails_the_task_for_good": Row("large", None, "failed", "dead", 1),
    "a_result_that_cannot_be_sent_fails_the_task_for_good": Row("huge", None, "failed", "dead", 1),
    "a_result_that_cannot_be_encoded_fails_the_task_for_good": Row(
        "garbled", None, "failed", "dead", 1),
    "work_that_exits_counts_as_an_attempt": Row("exit", None, "failed", "open", 1),
    "a_long_failure_is_stored": Row("ramble", None, "failed", "open", 1, why="0" * 3000),
    "a_child_of_the_work_can_be_terminated": Row(
        "child", Scene.terminate_child, "failed", "open", 1),
    "stopping_a_service_returns_the_task": Row("child", Scene.stop_service, None, "open"),
    "stopping_a_draining_service_returns_the_task": Row(
        "child", Scene.stop_service, None, "open", grace=LONG_GRACE),
    "a_draining_worker_finishes_its_task_and_takes_no_other": Row(
        "succeed", Scene.drain_and_go, None, "done", result=7, grace=LONG_GRACE, count=2),
    "a_forwarded_signal_keeps_the_grace_time": Row(
        "succeed", Scene.drain_through_launcher, None, "done", result=7, grace=LONG_GRACE),
    "an_unanswered_report_does_not_outlast_the_grace_time": Row(
        "succeed", Scene.drain_during_outage, None, "open", grace=200, timeout=TTL),
    "a_failure_within_the_grace_time_counts": Row(
        "child", Scene.drain, None, "open", 1, grace=LONG_GRACE),
    "work_stops_after_the_grace_time": Row("hang", Scene.terminate, None, "open", grace=200),
    "work_that_ignores_its_deadline_does_not_silently_idle_the_worker": Row(
        "ignore", Scene.outlast_work, None, "dead", 1, why="deadline", count=2,
        flags=("--deadline", "3s", "--retries", "0")),
    "a_free_ending_repeats_only_after_a_pause": Row(
        "return", Scene.await_second_run, None, "open", count=2),
    "a_worker_that_may_not_report_gets_no_task": Row(
        "fail", Scene.await_refusal, None, "open", rules=True, prepare=Scene.forbid_reports,
        starts=False),
    "a_denied_report_ends_the_worker": Row(
        "succeed", Scene.forbid_reports_and_go, None, "open", rules=True),
    "work_knows_its_attempt_and_what_became_of_its_dependencies": Row(
        "look", Scene.await_warning, "done", "done", 1, result="2 dead secret", rules=True,
        flags=("--always", "--after", "before,secret"), after=("before", "secret"),
        prepare=Scene.end_dependencies),
}


def check(scene: Scene, row: Row) -> None:
    (scene.directory / "rules").write_text(RULES % '"claim", "write"')
    (scene.directory / "child.sh").symlink_to(WORKERS / "child.sh")
    scene.begin(*(("--access-rules", "rules") if row.rules else ()))
    for dependency in row.after:
        scene.out("task", "add", dependency, "--id", dependency)
    scene.out("task", "add", row.work, "--id", "t", "--group", "g", "--concurrency", 1, *row.flags)
    if row.prepare:
        row.prepare(scene)
    scene.worker = scene.start_worker(row)
    if row.starts:
        started = (scene.directory / "started").exists
        scene.until(lambda: started() or scene.worker.process.poll() is not None, "the start")
        if not started():
            scene.fail(f"the worker ended early: {''.join(scene.worker.err.rest())}")
    if row.event:
        row.event(scene)
    if row.outcome:
        scene.worker.wait_for_message(f"t: {row.outcome}\n")
    else:
        scene.worker.close_input()
        scene.worker.process.wait(program.PATIENCE)
    task = scene.json("task", "show", "t")
    found = task["state"], task.get("attempts", 0), task.get("result"), task.get("holder")
    scene.assertEqual(found, (row.state, row.attempts, row.result, None), task)
    scene.assertIn(row.why, str(task.get("failures")))
    scene.assertEqual((scene.directory / "started").exists(), row.starts)
    if row.work == "succeed" and row.state == "done" or row.work == "report":
        scene.reached("finished")


def with_table(front_end: type[Scene]) -> type[Scene]:
    for name, row in TABLE.items():
        setattr(front_end, f"test_{name}", lambda scene, row=row: check(scene, row))
    return front_end


@with_table
class TaskRun(Scene):
    def start_worker(self, row: Row) -> program.Process:
        return self.start("-c", 'exec "$0" "$@" > output', program.PROGRAM,
                          "task", "run", "--coordinator", self.endpoint, "--timeout", row.timeout,
                          "--ttl", TTL, "--grace", f"{row.grace}ms", "--count", row.count,
                          "--keep-output", "--", "sh", WORKERS / "work.sh", program.PROGRAM,
                          program="sh")

    def await_reconnect(self) -> None:
        """A command is not a member."""

    def notice_hung_work(self) -> None:
        self.worker.wait_for_message("t: timed out")


@with_table
class Blocking(Scene):
    def start_worker(self, row: Row) -> program.Process:
        return self.start(WORKERS / "blocking_worker.py", self.endpoint, row.timeout, TTL,
                          row.grace, row.count, program=sys.executable)


@with_table
class Asyncio(Scene):
    def start_worker(self, row: Row) -> program.Process:
        return self.start(WORKERS / "asyncio_worker.py", self.endpoint, row.timeout, TTL,
                          row.grace, row.count, program=sys.executable)


@with_table
class TypeScript(Scene):
    def start_worker(self, row: Row) -> program.Process:
        package = pathlib.Path(os.environ["WAGGLE_TYPESCRIPT"], "dist/index.js")
        return self.start(WORKERS / "typescript_worker.mjs", package, self.url, row.timeout, TTL,
                          row.grace, row.count, program="node")


@with_table
class Cpp(Scene):
    def start_worker(self, row: Row) -> program.Process:
        return self.start(self.endpoint, row.grace, row.count,
                          program=os.environ["WAGGLE_LIFECYCLE_WORKER"])

    def notice_hung_work(self) -> None:
        self.worker.wait_for_message("has not stopped, and occupies a worker")
        self.go()


if __name__ == "__main__":
    # A shell starts its background jobs with SIGINT ignored, which the workers would inherit.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    program.main()
