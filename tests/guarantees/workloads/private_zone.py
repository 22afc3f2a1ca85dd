"""Another member walks in and out of a zone that hides it. No way to ask shows it there."""

import threading

from session import Retry

from .workload import Workload, verify

SPACE = "town"
HIDDEN, OUTSIDE, GUESSED = 0, 100, 200  # x coordinates
RULES = {"rules": [{"effect": "deny", "zone": {"at": [HIDDEN, 0], "radius": 10}}]}
PREDICTION = {"predicted": True, "confidence": 0.5, "predicted_for": "1h"}


class PrivateZone(Workload):
    """The settings are given once, so after a fault they hold only if the agent restores them."""

    def start(self, testbed):
        self._helper = testbed.start_helper()
        self._turn = threading.Lock()
        self._settings = {"privacy": RULES, "trail": "1h"}
        return super().start(testbed)

    def step(self, worker, tag):
        session = worker.driver.session()
        with self._turn:
            self._move(HIDDEN)
            self._check(worker, session)
            self._move(GUESSED, **PREDICTION)
            self._check(worker, session)
            self._move(OUTSIDE)
            # Absence alone would also pass if the front end found nothing at all.
            if not self._check(worker, session):
                raise Retry("the entity is not visible outside the zone")

    def _move(self, x, **fields):
        self._helper.session().call("presence_set", space=SPACE, entity="walker", position=[x, 0],
                                    **self._settings, **fields).require()
        self._settings = {}

    def _check(self, worker, session):
        """Returns whether every way to ask found the entity."""
        present = session.call("presence_near", space=SPACE).require()["entities"]
        past = session.call("presence_near", space=SPACE, past=True).require()["entities"]
        reply = session.call("presence_trail", space=SPACE, entity="walker")
        trail = [] if reply.code == "not_found" else reply.require()["points"]
        for seen in present + past + trail:
            x = seen["position"][0]
            verify(x != HIDDEN, f"{worker.name} sees the entity in its private zone: {seen}")
            verify((x == GUESSED) == ("predicted" in seen),
                   f"{worker.name} cannot tell a prediction from real data: {seen}")
        return present and past and trail
