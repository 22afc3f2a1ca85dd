"""Drives `waggle agent run`."""

from .member import MemberDriver, with_caller


class JsonLinesDriver(MemberDriver):
    def launch(self, endpoint):
        replica = self.replica
        flags = {"--data": self.data,
                 "--on-state-request": self.report and f"exec cat '{self.report}'",
                 "--subscribe": replica.subscription,
                 "--max-hz": replica.max_hz,
                 "--flush-after": replica.flush_after_ms and f"{replica.flush_after_ms}ms",
                 "--sync-every": replica.sync_every_ms and f"{replica.sync_every_ms}ms"}
        return self.case.start("agent", "run", "--id", self.name, "--coordinator", endpoint,
                               *(f"{flag}={value}" for flag, value in flags.items() if value))

    def encode(self, calls, caller):
        return [with_caller(call, caller) for call in calls]
