"""A base for tests in which an agent must not sync before it is told to."""

import program

NEVER = ("--sync-every", "1h", "--flush-after", "1h")


class IntervalCase(program.Case):
    def serve_patiently(self, config=""):
        """With short heartbeats, a busy machine would cause reconnects, and each one syncs."""
        return self.serve("--memory", config=config, heartbeat="30s")

    def idle_agent(self, name, *arguments):
        agent = self.attached_agent(name, *arguments)
        for step in ("download", "sync"):
            agent.ask(op="delta", id=step)
        return agent
