"""`waggle task run` when claims are lost, the coordinator is down or the worker itself dies."""

import os
import pathlib
import shlex
import signal
import time

import program

WAGGLE = shlex.quote(program.PROGRAM)
# Announces its process id, then waits for the file `go`, for at most a minute.
WAIT = "echo $$ >> pids; for i in $(seq 1200); do [ -e go ] && break; sleep 0.05; done"


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0] != "Z"
    except OSError:
        return False


class Workers(program.Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve()
        self.out("task", "add", "work", "--id", "t", "--backoff", "0s")
        self.pids = self.directory / "pids"
        self.pids.touch()

    def worker(self, script, *flags):
        return self.start("task", "run", "--coordinator", self.endpoint, *flags,
                          "--", "sh", "-c", script)

    def busy_worker(self, first="true", ttl="4s", timeout="30s"):
        worker = self.worker(f"{first} >&2; {WAIT}", "--count", "1", "--ttl", ttl,
                             "--timeout", timeout)
        self.until(self.pids.read_text, "the command starts")
        return worker

    def wait_for_command_to_end(self):
        self.until(lambda: not is_running(int(self.pids.read_text())), "the command ends")

    def assert_lost(self, worker):
        self.assertEqual(worker.wait(), 1)
        self.assertIn("t: lost", worker.messages)
        self.assertFalse(is_running(int(self.pids.read_text())))

    def release(self):
        self.out("claim", "release", "~task/t", "--token", self.json("task", "show", "t")["token"])

    def test_a_worker_inside_claim_run_drains(self):
        outer = self.start("claim", "run", "--coordinator", self.endpoint, "lock", "--",
                           program.PROGRAM, "task", "run", "--coordinator", self.endpoint,
                           "--grace", "1m", "--", "sh", "-c", WAIT)
        self.until(self.pids.read_text, "the command starts")
        outer.signal(signal.SIGTERM)
        outer.wait_for_message("stopping after the current task")
        (self.directory / "go").touch()
        outer.wait()
        self.assertEqual(self.json("task", "show", "t")["stage"], "done")

    def test_a_released_claim_stops_the_command(self):
        worker = self.busy_worker()
        self.release()
        self.assert_lost(worker)

    def test_a_task_finished_by_another_worker_stops_the_command(self):
        worker = self.busy_worker(ttl="6s")
        self.release()
        self.out("task", "run", "--", "true")
        self.assert_lost(worker)

    def test_a_command_that_reported_failure_runs_until_another_worker_takes_over(self):
        worker = self.busy_worker(f"{WAGGLE} task fail t >&2; sleep 3")
        self.out("task", "claim")
        self.assert_lost(worker)

    def test_a_command_that_reported_success_may_outlive_its_claim(self):
        worker = self.busy_worker(f"{WAGGLE} task done t >&2; sleep 5")
        (self.directory / "go").touch()
        self.assertEqual(worker.wait(), 0, worker.messages)

    def worker_with_scattered_command(self) -> tuple[program.Process, list[int]]:
        (self.directory / "wait.sh").write_text(WAIT)
        worker = self.worker(f"setsid sh wait.sh & timeout 60 sh wait.sh & "
                             f"{WAGGLE} claim run k -- sh wait.sh; true", "--count", 1)
        return worker, self.await_processes(3)

    def await_processes(self, count: int) -> list[int]:
        self.until(lambda: len(self.pids.read_text().split()) == count, "the processes start")
        return list(map(int, self.pids.read_text().split()))

    def test_a_stop_reaches_other_process_groups(self) -> None:
        worker, pids = self.worker_with_scattered_command()
        self.release()
        worker.wait_for_message("t: lost")
        self.assertFalse(any(map(is_running, pids)))

    def test_the_watchdog_reaches_other_process_groups(self) -> None:
        worker, pids = self.worker_with_scattered_command()
        worker.signal(signal.SIGKILL)
        self.until(lambda: not any(map(is_running, pids)), "the processes end")

    def test_a_stop_reaches_orphans_but_not_those_of_earlier_tasks(self) -> None:
        self.out("task", "add", "work", "--id", "first", "--priority", 1)
        (self.directory / "wait.sh").write_text(WAIT)
        worker = self.worker("(setsid sh wait.sh &); until [ -s pids ]; do sleep 0.02; done; "
                             "[ $WAGGLE_TASK = first ] || sleep 60", "--count", 2)
        earlier, own = self.await_processes(2)
        self.release()
        worker.wait_for_message("t: lost")
        self.assertEqual((is_running(earlier), is_running(own)), (True, False))
        os.kill(earlier, signal.SIGKILL)

    def test_a_second_signal_ends_the_grace_time_of_a_pool(self) -> None:
        pool = self.worker(WAIT, "--workers", 2, "--grace", "1h")
        self.await_processes(1)
        pool.signal(signal.SIGTERM)
        pool.wait_for_message("stopping after the current task")
        time.sleep(1.1)  # an earlier one would count as a copy of the first
        pool.signal(signal.SIGTERM)
        self.assertEqual(pool.wait(), 128 + signal.SIGTERM)
        self.assertIn("t: given back", pool.messages)

    def test_a_signal_that_also_comes_through_the_pool_counts_once(self) -> None:
        pool = self.worker(f"echo $PPID >> pids; {WAIT}; sleep 0.3",
                           "--workers", 2, "--grace", "1h")
        os.kill(self.await_processes(2)[0], signal.SIGTERM)
        pool.wait_for_message("stopping after the current task")
        pool.signal(signal.SIGTERM)
        (self.directory / "go").touch()
        pool.wait_for_message("t: done")

    def test_killing_the_worker_stops_the_command(self):
        self.busy_worker("sleep 0.2", ttl="1h").signal(signal.SIGKILL)
        self.wait_for_command_to_end()

    def test_the_command_of_a_suspended_worker_stops_when_the_claim_expires(self):
        worker = self.busy_worker("sleep 0.2")
        worker.signal(signal.SIGSTOP)
        self.wait_for_command_to_end()
        worker.signal(signal.SIGCONT)
        self.assert_lost(worker)

    def test_a_task_finished_during_an_outage_is_reported_afterwards(self):
        worker = self.busy_worker(ttl="1m", timeout="3s")
        self.server.end()
        (self.directory / "go").touch()
        self.wait_for_command_to_end()
        time.sleep(6.5)  # longer than two request timeouts
        self.serve(listen=self.endpoint)
        self.assertEqual(worker.wait(), 0, worker.messages)
        self.assertEqual(self.json("task", "show", "t")["state"], "done")

    def test_an_idle_worker_reaps_the_orphans_of_its_commands(self):
        worker = self.worker("sleep 0.3 & echo $! > pids", "--wait", "1h")
        worker.wait_for_message("t: done")
        orphan = pathlib.Path("/proc", self.pids.read_text().strip())
        self.until(lambda: not orphan.exists(), "the orphan is reaped")

    def test_a_large_checkpoint_reaches_the_command_as_a_file(self):
        checkpoint = "x" * 200_000
        agent = self.attached_agent("a")
        agent.send({"op": "task_claim", "id": 1})
        agent.wait_for("claimed", id=1)
        agent.send({"op": "claim_release", "pattern": "~task/t", "checkpoint": checkpoint})
        self.assertEqual(self.out("task", "run", "--wait", "30s", "--count", "1", "--", "sh", "-c",
                                  'cat "$WAGGLE_CHECKPOINT_FILE"'), checkpoint)


if __name__ == "__main__":
    program.main()
