"""A worker makes several calls without waiting for replies. They take effect in that order."""

from .workload import Workload, verify

VALUES = ["first", "second", "third", "last"]


class CallOrder(Workload):
    """Every step has its own key, so a call with an unknown outcome cannot disturb a later step."""

    def step(self, worker, tag):
        key = f"app/order/{tag}"
        session = worker.driver.session()
        self._check_last_wins(session, "puts", key,
                              [{"op": "put", "key": key, "value": value} for value in VALUES])
        token = session.claim(key).require()["token"]
        self._check_last_wins(session, "checkpoints", f"~claim/{key}",
                              [{"op": "claim_renew", "pattern": key, "checkpoint": value}
                               for value in VALUES])
        released, grant = session.pipeline({"op": "claim_release", "pattern": key},
                                           {"op": "claim", "pattern": key})
        released.require()
        verify(grant.require()["token"] > token,
               f"a claim overtook the release before it, so nobody holds {key}: {grant}")
        session.release(grant)

    def _check_last_wins(self, session, what, key, calls):
        for reply in session.pipeline(*calls):
            reply.require()
        value = self.testbed.committed(key).get(key)
        verify(value == VALUES[-1], f"pipelined {what} {VALUES} left {value!r} in {key}")
