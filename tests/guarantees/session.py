"""The interface through which workloads use any front end.

Calls and replies are those of docs/reference/operations.md and docs/clients/json.md.
"""

import time

from program import PATIENCE

REFUSALS = {"conflict", "denied", "not_found", "overloaded", "stale", "unavailable"}
# "duplicate" means that the original outcome is no longer known.
UNKNOWNS = {"timeout", "unknown", "duplicate"}
CLAIM_TTL = "5000ms"
CLAIM_WAIT = "2000ms"
RETRY_SECONDS = 0.05


class Retry(Exception):
    """A step cannot continue, for a reason that breaks no promise."""


class Reply(dict):
    """A call either took effect (done), took none (refused), or may take effect (neither)."""

    @property
    def code(self):
        return self.get("code", "committed")

    @property
    def done(self):
        return self.code == "committed"

    @property
    def refused(self):
        return self.code in REFUSALS

    @property
    def interrupted(self):
        """The fault or the workload killed the agent before it answered."""
        return self.get("interrupted", False)

    def require(self):
        if not self.done:
            raise Retry(self)
        return self


def interrupted():
    return Reply(code="unknown", interrupted=True)


class Session:
    """One caller of one agent process. After a restart, its calls are all interrupted.

    An application's variables die with its process, so a step must not carry what it has read
    or claimed into the next process.
    """

    def __init__(self, exchange):
        self._exchange = exchange

    def pipeline(self, *calls):
        """Makes all calls in order before it waits for any reply."""
        replies = [Reply(reply) for reply in self._exchange(calls)]
        for call, reply in zip(calls, replies, strict=True):
            if not (reply.done or reply.refused or reply.code in UNKNOWNS):
                raise AssertionError(f"unexpected reply to {call}: {reply}")
        return replies

    def call(self, op, **arguments):
        return self.pipeline({"op": op, **arguments})[0]

    def get(self, key):
        """Returns the value, or None if the key does not exist."""
        reply = self.call("get", key=key)
        if reply.code == "not_found" or not reply.require()["exists"]:
            return None
        return reply["value"]

    def list(self, glob):
        """Returns the records by key."""
        records = self.call("list", glob=glob).require()["records"]
        return {record["key"]: record for record in records}

    def claim(self, pattern):
        return self.call("claim", pattern=pattern, ttl=CLAIM_TTL, wait=CLAIM_WAIT)

    def claim_task(self, of="*"):
        return self.call("task_claim", of=of, ttl=CLAIM_TTL, wait=CLAIM_WAIT)

    def release(self, grant):
        """Retries until the claim has ended, because the agent would keep renewing it."""
        deadline = time.monotonic() + PATIENCE
        while True:
            reply = self.call("claim_release", pattern=grant["pattern"], token=grant["token"])
            if reply.done or reply.interrupted or reply.code in ("denied", "not_found"):
                return
            if time.monotonic() > deadline:
                raise AssertionError(f"cannot release {grant}: {reply}")
            time.sleep(RETRY_SECONDS)
