"""A C++ program ends with its own exit code, whatever it has open, unless it lost work."""

import os
import signal
import subprocess

import program

OWN_CODE = 42


class Ending(program.Case):
    def end_by(self, ending, code=OWN_CODE):
        done = subprocess.run([os.environ["WAGGLE_ENDING_PROGRAM"], ending], cwd=self.directory,
                              capture_output=True, text=True, timeout=program.HANG_LIMIT)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def assert_steps_are_stored(self):
        self.serve("--data", "hive")
        self.assertEqual(self.json("state", "get", "steps", "--swarm", "bees")["value"], 200)

    def test_global_variables_deliver_their_writes_after_main(self):
        self.end_by("return")
        self.assert_steps_are_stored()

    def test_exit_while_another_thread_writes(self):
        self.end_by("exit_with_writer")
        self.assert_steps_are_stored()

    def test_a_write_from_a_global_destructor_is_refused(self):
        self.assertEqual(self.end_by("late_use").stdout, "refused")

    def test_exit_in_a_callback(self):
        self.end_by("callback")

    def test_exit_in_a_handler(self):
        self.end_by("handler")

    def test_exit_while_a_callback_waits_for_the_exiting_thread(self):
        self.end_by("blocked_callback")

    def test_exit_in_a_forked_child_leaves_the_parent_its_claim(self):
        self.end_by("fork")

    def test_no_thread_of_the_library_takes_a_signal(self):
        self.end_by("sigwait")

    def test_lost_work_fails_a_program_that_was_not_told(self) -> None:
        for work in ("write", "offer", "offer data"):
            for end in ("return", "exit", "global"):
                with self.subTest(work=work, end=end):
                    self.assertIn("was lost", self.end_by(f"offline {work} {end}", 6).stderr)

    def test_a_program_that_was_told_of_a_loss_chooses_its_exit_code(self) -> None:
        self.end_by("offline write warned", 0)
        self.assertIn("not answered", self.end_by("offline write leave", 0).stdout)
        self.assertIn("1 unsettled offer", self.end_by("offline offer leave", 0).stdout)

    def test_stored_writes_survive_any_end(self) -> None:
        for end in ("return", "exit", "global"):
            self.end_by(f"offline write data {end}", 0)
        self.end_by("offline write data stored kill", -signal.SIGKILL)
        flushed = self.end_by("offline write data flush kill", -signal.SIGKILL)
        self.assertIn("queued", flushed.stdout)
        self.serve()
        self.out("agent", "run", "--id", "robot", "--swarm", "bees", "--data", "robot",
                 "--drain", "1m")
        self.assertEqual(self.json("state", "get", "steps", "--swarm", "bees")["value"], 1000)

    def test_writes_in_memory_are_not_called_queued(self) -> None:
        self.assertIn("pending in memory", self.end_by("offline write flush", 6).stdout)


if __name__ == "__main__":
    program.main()
