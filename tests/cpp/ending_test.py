"""A C++ program ends with its own exit code, whatever it still has open."""

import os
import subprocess

import program

OWN_CODE = 42


class Ending(program.Case):
    def end_by(self, ending):
        done = subprocess.run([os.environ["WAGGLE_ENDING_PROGRAM"], ending], cwd=self.directory,
                              capture_output=True, text=True, timeout=program.HANG_LIMIT)
        self.assertEqual(done.returncode, OWN_CODE, done.stderr)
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


if __name__ == "__main__":
    program.main()
