"""A program can wait until its writes are stored, and does not exit with 0 after losing one."""

import signal
import subprocess
import sys
import textwrap

from program import HANG_LIMIT, Case, main

PRELUDE = """
import asyncio, multiprocessing, os, sys, waggle
def offline(kind=waggle.Agent, **options):
    return kind("ada", "ipc://nobody", offline=True, timeout=60, **options)
"""


class LostWorkTest(Case):
    def check(self, code: int, script: str) -> str:
        done = subprocess.run([sys.executable, "-c", PRELUDE + textwrap.dedent(script)], text=True,
                              cwd=self.directory, capture_output=True, timeout=HANG_LIMIT)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def assert_stored(self, count: int) -> None:
        self.serve()
        self.out("agent", "run", "--id", "ada", "--data", "ada", "--drain", "1m")
        self.assertEqual(self.json("state", "get", "n")["value"], count)

    def test_closing_raises_for_a_lost_write_or_offer(self) -> None:
        self.assertIn("WorkLost", self.check(1, "with offline() as ada: ada.nowait.incr('n')"))
        self.assertIn("WorkLost", self.check(1, """
            async def run():
                async with offline(waggle.AsyncAgent, data="ada") as ada:
                    await ada.offer("bid", 1)
            asyncio.run(run())"""))

    def test_a_program_that_catches_the_loss_chooses_its_exit_code(self) -> None:
        self.check(0, """
            try:
                with offline() as ada:
                    ada.nowait.incr("n")
            except waggle.WorkLost:
                pass""")

    def test_a_loss_that_nothing_raised_changes_only_the_exit_code_0(self) -> None:
        self.check(6, "offline().nowait.incr('n')")
        self.check(6, "with offline() as ada: ada.nowait.incr('n'); sys.exit(0)")
        self.check(3, "with offline() as ada: ada.nowait.incr('n'); sys.exit(3)")

    def test_a_forked_worker_fails_for_its_own_loss(self) -> None:
        self.check(0, """
            worker = multiprocessing.get_context("fork").Process(
                target=lambda: offline().nowait.incr("n"))
            worker.start()
            worker.join()
            assert worker.exitcode == 6""")

    def test_a_refusal_is_a_loss_unless_it_is_examined_or_kept(self) -> None:
        script = """
            with waggle.SwarmCoordinator() as hive, waggle.Agent("ada", hive, data="{}") as ada:
                ada.nowait.put("k", 1, if_version=9){}
                ada.nowait.task_claim()
                ada.put("later", 1)"""
        self.assertIn("WorkLost", self.check(1, script.format("", "")))
        self.check(0, script.format("", ".exception()"))
        self.check(0, script.format("ada", ""))

    def test_closing_offline_stores_the_writes_that_waited_for_room(self) -> None:
        self.check(0, """
            with offline(data="ada") as ada:
                for _ in range(20_000):
                    ada.nowait.incr("n")""")
        self.assert_stored(20_000)

    def test_stored_writes_survive_a_kill(self) -> None:
        self.check(-signal.SIGKILL, """
            ada = offline(data="ada")
            ada.nowait.put("large", bytes(2_000_000))
            for _ in range(3_000):
                ada.nowait.incr("n")
            ada.wait_stored()
            os.kill(os.getpid(), 9)""")
        self.check(-signal.SIGKILL, """
            async def run():
                ada = await offline(waggle.AsyncAgent, data="ada").connect()
                for _ in range(3_000):
                    ada.nowait.incr("n")
                await ada.wait_stored()
                os.kill(os.getpid(), 9)
            asyncio.run(run())""")
        self.assert_stored(6_000)

    def test_waiting_fails_for_a_write_that_was_not_stored(self) -> None:
        self.assertIn("needs a data directory", self.check(1, "offline().wait_stored()"))
        self.assertIn("Rejected", self.check(1, """
            ada = offline(data="ada")
            ada.nowait.put("", 1)
            ada.wait_stored()"""))


if __name__ == "__main__":
    main()
