"""Drives a membership over HTTP, with one request per call."""

import threading

from session import interrupted

from .http_api import HttpDriver, send
from .member import with_caller


def member_ttl(driver):
    """Only a durable client is killed. Its name and its claims are free once this time is over."""
    return "1s" if driver.data else "30s"


class Gone(Exception):
    """The server does not know the membership."""


class HttpMemberDriver(HttpDriver):
    """A new membership counts as a new process: the sessions of the old one are interrupted."""

    has_view = True
    ttl = property(member_ttl)

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self._lock = threading.Lock()
        self._membership = None  # the server's address, and the headers of each request

    def join(self, address):
        """Returns the headers that name a new membership, or None."""
        reply = send(address, "/v1/members", {"id": self.name, "ttl": self.ttl})
        return {"Waggle-Member": reply["member"]} if "member" in reply else None

    def call(self, address, headers, op, **arguments):
        reply = send(address, f"/v1/{op}", arguments, headers)
        if reply.get("member_gone"):
            raise Gone
        return reply

    def connect(self):
        with self._lock:
            if self._membership is None:
                address = self.address()
                headers = self.join(address)
                self._membership = headers and (address, headers)
                self._node += not headers
            membership = self._membership
        return lambda calls, caller: [self._run(membership, with_caller(call, caller))
                                      for call in calls]

    def restart(self):
        """The client vanishes without leaving."""
        self._membership = None

    def _run(self, membership, call):
        if membership is None or membership is not self._membership:
            return interrupted()
        try:
            reply = self.call(*membership, **call)
            if not reply.get("unreachable"):
                return reply
        except Gone:
            pass
        with self._lock:
            if membership is self._membership:
                self._membership = None
        return interrupted()
