"""Drives the Python package through python_agent.py."""

import importlib.util
import pathlib
import sys

from .member import MemberDriver

SCRIPT = pathlib.Path(__file__).with_name("python_agent.py")


class PythonDriver(MemberDriver):
    def launch(self, endpoint):
        if importlib.util.find_spec("waggle") is None:
            self.case.skipTest("the Python package is not built")
        return self.case.start(SCRIPT, endpoint, self.name, self.data,
                               self.replica.subscription, self.replica.max_hz,
                               self.replica.flush_after_ms, self.replica.sync_every_ms,
                               self.report, program=sys.executable)

    def encode(self, calls, caller):
        return [{"caller": caller, "calls": calls}]

    def encode_unawaited(self, calls, caller):
        return [{"caller": caller, "calls": calls, "nowait": True}]
