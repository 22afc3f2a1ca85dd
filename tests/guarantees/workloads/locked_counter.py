"""Workers claim a counter, read it, add one and release it. No increment is lost."""

from .history import History
from .workload import Workload, think, verify

KEY = "app/counter"


class LockedCounter(Workload):
    """The counter is a list with one tag per increment, so that a lost one can be named."""

    seed = [{"op": "put", "key": KEY, "value": []}]

    def __init__(self):
        self._history = History()
        self._tokens = {}  # by tag

    def step(self, worker, tag):
        session = worker.driver.session()
        grant = session.claim(KEY).require()
        token = self._tokens[tag] = grant["token"]
        try:
            tags = session.get(KEY) or []
            earlier = {one for one in self._history.acknowledged() if self._tokens[one] < token}
            verify(earlier <= set(tags), f"{worker.name} holds the claim, but its read does not "
                                         f"reflect {sorted(earlier - set(tags))}")
            think()
            reply = session.call("put", key=KEY, value=[*tags, tag], token=token)
            self._history.record(tag, reply).require()
        finally:
            session.release(grant)

    def check_final_state(self):
        self._history.check(self.testbed.committed(KEY)[KEY])
