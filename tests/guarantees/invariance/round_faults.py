"""Faults at chosen moments of a round. Every member must be behind a proxy.

"up" is the direction towards the coordinator. A member stays cut off for as long as the script can
do without it: until its next call, or until a round needs its answer.
"""

from .offers import happens_within

# Each names a method of RoundFaults.
FAULTS = ("delay_request", "delay_answer", "cut_before_request", "cut_before_result",
          "kill_while_collecting", "kill_before_results", "kill_before_late_answer")
FAULTS_WHILE_WAITING = ("cut_while_waiting", "kill_while_waiting")
# Seconds. If its moment does not come, a fault strikes anyway, which must be just as harmless.
PLACED_WITHIN = 3
# Asks the coordinator. Unlike `delta`, it does not wait for a round that its agent has called.
ROUND_TRIP = {"op": "get", "key": "far/unused", "at": 1}


class RoundFaults:
    def __init__(self, coordinator, members, round_is_open):
        self._coordinator = coordinator
        self._members = members
        self._round_is_open = round_is_open
        self._answers = {}  # how many each member had sent before this round
        self._away = set()

    def start_round(self, start, caller, fault=None, victim=None):
        """Calls `start`, causes the fault, and leaves the round able to finish."""
        if fault:
            self.reconnect(*self._members)
        elif not self._away:
            return start()
        self._answers = {name: self._count_answers(name) for name in self._members}
        if fault:
            getattr(self, fault)(start, victim)
        else:
            start()
            self._collect_answers()
        self.reconnect(*(self._members if self._round_is_open() else [caller]))

    def reconnect(self, *names):
        returning = self._away.intersection(names)
        self._stall(returning)
        for name in returning:
            self._members[name].ask("delta")()

    def delay_request(self, start, victim):
        self._hold_requests(start)
        self._stall(self._others(victim))
        self._collect_answers()

    def delay_answer(self, start, victim):
        self._hold_answers(start)
        self._stall(self._others(victim))
        self._collect_answers()

    def cut_before_request(self, start, victim):
        self.delay_request(start, victim)
        self._members[victim].cut()

    def cut_before_result(self, start, victim):
        self._hold_answers(start)
        proxy = self._members[victim].proxy
        passed = proxy.passed
        self._stall([victim], "down")
        happens_within(PLACED_WITHIN, lambda: proxy.passed > passed)
        self._stall(self._others(victim))
        self._await_decision()
        proxy.cut()

    def kill_while_collecting(self, start, victim):
        """Only the victim's answer has arrived."""
        self._hold_answers(start)
        self._stall([victim])
        self._collect_answers()
        self._kill()

    def kill_before_results(self, start, victim):
        self._hold_answers(start)
        self._stall(self._members, "down")
        self._await_decision()
        self._kill()

    def kill_before_late_answer(self, start, victim):
        self.delay_answer(start, victim)
        self._kill()

    def cut_while_waiting(self, start, victim):
        start()
        self._collect_answers()
        self._stall([victim], "up", "down")
        self._members[victim].cut()

    def kill_while_waiting(self, start, victim):
        start()
        self._collect_answers()
        self._kill()

    def _others(self, victim):
        return self._members.keys() - {victim}

    def _stall(self, names, *directions):
        for name in names:
            member = self._members[name]
            member.link = "paused" if directions else "online"
            member.proxy.stalled = set(directions)
        self._away = self._away.union(names) if directions else self._away.difference(names)

    def _hold_requests(self, start):
        self._stall(self._members, "down")
        start()
        happens_within(PLACED_WITHIN, self._round_is_open)

    def _hold_answers(self, start):
        self._hold_requests(start)
        self._stall(self._members, "up")
        self._await_answers(self._members)

    def _count_answers(self, name):
        return self._members[name].ask("status")()["counters"].get("rounds_answered", 0)

    def _await_answers(self, names):
        for name in names:
            happens_within(PLACED_WITHIN, lambda: self._count_answers(name) > self._answers[name])

    def _collect_answers(self):
        """Returns when the coordinator has the answers of the members whose links work."""
        connected = self._members.keys() - self._away
        self._await_answers(connected)
        for name in connected:
            self._members[name].driver.start([ROUND_TRIP])[0]()

    def _await_decision(self):
        happens_within(PLACED_WITHIN, lambda: not self._round_is_open())

    def _kill(self):
        """Whatever the proxies hold is lost with the coordinator."""
        self._stall(self._members, "up", "down")
        self._coordinator.kill_and_restart()
        for member in self._members.values():
            member.cut()
        self.reconnect(*self._members)
