"""SIGHUP to a coordinator that has nothing to reload."""

import os
import pty
import signal
import sys

import program

IN_TERMINAL = """
import os, sys
os.setsid()
os.set_inheritable(os.open(sys.argv[1], os.O_RDWR), True)
os.execv(sys.argv[2], sys.argv[2:])
"""


class Hangup(program.Case):
    def assert_survives_a_reload(self, coordinator):
        self.out("state", "put", "plan", "north")
        coordinator.signal(signal.SIGHUP)
        coordinator.wait_for_message("nothing to reload")
        self.assertEqual(self.out("state", "get", "plan"), "north")

    def test_a_reload_does_not_stop_it(self):
        self.assert_survives_a_reload(self.serve("--memory"))

    def test_it_reloads_under_nohup(self):
        coordinator = self.start(program.PROGRAM, "serve", "--json", "--memory", "--listen",
                                 "tcp://127.0.0.1:0", program="nohup")
        self.endpoint = coordinator.wait_for("ready")["endpoint"]
        self.assert_survives_a_reload(coordinator)

    def test_closing_its_terminal_stops_it(self):
        master, slave = pty.openpty()
        self.addCleanup(os.close, slave)
        coordinator = self.start("-c", IN_TERMINAL, os.ttyname(slave), program.PROGRAM, "serve",
                                 "--json", "--memory", "--listen", "tcp://127.0.0.1:0",
                                 program=sys.executable)
        self.endpoint = coordinator.wait_for("ready")["endpoint"]
        self.assert_survives_a_reload(coordinator)
        os.close(master)
        self.assertEqual(coordinator.wait(), 0)
        self.assertIn("stopped", coordinator.messages)


if __name__ == "__main__":
    program.main()
