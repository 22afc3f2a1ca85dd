"""Three short scripts whose results a restart changes in version 0.3.0."""

import program
from invariance.compare import Comparison
from invariance.script import EVERYONE_ANSWERS, SHIFTS
from invariance.variations import Variation
from model.steps import Actor, Setup, Step

ACTORS = tuple(Actor(name, "json_lines") for name in ("ada", "bob", "eve"))


def sync(key):
    return {"op": "sync", "keys": [key, EVERYONE_ANSWERS], "timeout": "20s"}


def write(op, key, number):
    return {"op": op, "key": key, "value": {"a": number}}


class RestartTest(program.Case):
    def check(self, key, restart_before, *script):
        steps = [Step(number, actor, (call,)) for number, (actor, call) in enumerate(script, 1)]
        variation = Variation(faults=((restart_before, "kill_and_restart"),))
        run = Comparison().compare(variation, Setup((key,), ACTORS), steps)
        self.assertIsNone(run.error, str(run))

    def test_a_quorum_counts_all_members(self):
        key = "app/open/quorum"
        offers = [(actor.name, write("offer", key, number)) for number, actor in enumerate(ACTORS)]
        self.check(key, 4, *offers, ("~client", sync(key)))

    def test_an_older_offer_loses_to_a_later_put(self):
        key = "app/open/lww"
        self.check(key, 2, ("bob", write("put", "app/open/other/lww", 0)), ("ada", sync(key)),
                   ("ada", write("offer", key, 1)), ("~client", write("put", key, 2)),
                   ("ada", sync(key)))

    def test_a_renamed_share_counts_once(self):
        shift = {"op": "shift", "key": SHIFTS}
        self.check(SHIFTS, 2, ("kim", {**shift, "value": 5, "instance": 2}),
                   ("kim", {**shift, "value": 7, "instance": 1}))


if __name__ == "__main__":
    program.main()
