"""The interface of all drivers."""

import functools

from session import Session


class Driver:
    """One participant that uses one front end."""

    # Whether the front end remembers which versions the application has read.
    has_view = False
    # Whether a caller can be recognized when it repeats a claim.
    knows_callers = True

    def __init__(self, case, service, name, replica, durable, report=""):
        """A `durable` agent has a data directory, if its front end supports one.

        `report` names a file with one offer per line, with which the agent answers each round.
        """
        self.case = case
        self.service = service
        self.name = name
        self.replica = replica
        self.data = case.directory / name if durable else ""
        self.report = report
        self.planted_bug = None

    def session(self, caller=None):
        """`caller` tells apart the threads that share this participant."""
        exchange = self.connect()
        if self.planted_bug:
            exchange = functools.partial(self.planted_bug, exchange)
        return Session(lambda calls: exchange(calls, caller))

    def connect(self):
        """Returns a function that takes calls and a caller, and returns the replies."""
        raise NotImplementedError

    def restart(self):
        """Kills the agent with SIGKILL and starts it again. A client has nothing to restart."""
