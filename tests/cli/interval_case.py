"""A base for tests in which an agent must not sync before it is told to."""

import program

NEVER = ("--sync-every", "1h", "--flush-after", "1h")


class IntervalCase(program.Case):
    heartbeat = program.LONG_HEARTBEAT  # every reconnect syncs

    def idle_agent(self, name, *arguments):
        agent = self.attached_agent(name, *arguments)
        for step in ("download", "sync"):
            agent.ask(op="delta", id=step)
        return agent
