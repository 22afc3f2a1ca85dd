"""Agents on hosts of their own whose links fail, whole and one way, and flap: who is cut off says so
and works on, comes back by a delta, and nothing is lost or done twice.

usage: network_test.py [--seed N] [--flaps N]
"""

import argparse
import random
import sys
import time

import namespaces
import network
from inbox import program


def setUpModule():
    network.enter_or_skip()


class Links(program.Case):
    heartbeat = program.SHORT_HEARTBEAT
    seed = 0
    flaps = 12

    def setUp(self):
        super().setUp()
        self.network = network.Network(self)
        self.hive = self.network.host()
        self.hosts = {name: self.network.host() for name in
                      ("near", "unplugged", "swallowed", "unheard", "deaf")}
        self.issue_keys(*self.hosts)
        with self.hive:
            self.serve("--key", "hive.key", listen=f"tcp://{self.hive.address}:0")
        self.sent = 0

    def key_of(self, name):
        return ["--key", f"{name}.key", "--coordinator-key", "hive.key.pub"]

    def agent_on(self, name):
        with self.hosts[name]:
            return self.attached_agent(name, "--data", name, *self.key_of(name))

    def ask(self, *words):
        with self.hive:
            return self.json(*words, *self.key_of("near"))

    def incr(self, agent, times=1):
        for _ in range(times):
            self.sent += 1
            agent.send({"op": "incr", "key": "n", "id": self.sent})
        return self.sent

    def check_all_equal(self, agents):
        """Each write was told to be committed once, and has the effect of one."""
        for agent in agents.values():
            last = self.incr(agent)
            self.assertEqual(agent.wait_for("settled", again=True, id=last)["code"], "committed")
        told = [e["id"] for agent in agents.values() for e in agent.events
                if e["event"] == "settled" and e["ok"]]
        self.assertEqual(sorted(told), list(range(1, self.sent + 1)))
        head = self.ask("status")["swarms"][0]
        for name, agent in agents.items():
            agent.send({"op": "get", "key": "n", "at_least": head["revision"], "id": "end"})
            self.assertEqual(agent.wait_for("value", id="end")["value"], self.sent, name)
            agent.send({"op": "status", "id": "digest"})
            self.assertEqual(agent.wait_for("status", id="digest")["digest"], head["digest"], name)

    def test_who_is_cut_off_says_so_works_on_and_comes_back_by_a_delta(self):
        agents = {name: self.agent_on(name) for name in self.hosts}
        for agent in agents.values():
            agent.wait_for("settled", id=self.incr(agent))
        hosts, hive = self.hosts, self.hive
        hosts["unplugged"].unplug()
        hosts["swallowed"].swallow()
        hosts["unheard"].misdirect(hive)
        hive.misdirect(hosts["deaf"])
        cut = {name: agent for name, agent in agents.items() if name != "near"}
        for name, agent in cut.items():
            agent.wait_for("link", state="lost")
            number = self.incr(agent, 5)
            agent.wait_for("queued", id=number)
            agent.send({"op": "get", "key": "n", "id": "offline"})
            seen = agent.wait_for("value", id="offline")
            self.assertTrue(seen["pending"], name)
            self.assertGreaterEqual(seen["value"], 6, name)  # its own, seen at once
        # Whoever is not cut off is served as ever, and the coordinator knows who is away.
        number = self.incr(agents["near"], 20)
        self.assertEqual(agents["near"].wait_for("settled", id=number)["code"], "committed")
        self.until(lambda: [a["agent"] for a in self.ask("agent", "ls")["agents"]] == ["near"],
                   "the coordinator ends the sessions of who is away")
        hosts["unplugged"].plug()
        hosts["swallowed"].pass_on()
        hosts["unheard"].direct(hive)
        hive.direct(hosts["deaf"])
        for name, agent in cut.items():
            agent.wait_for("link", state="attached")
            back = agent.wait_for("caught_up")
            self.assertFalse(back["snapshot"], name)
            self.assertGreater(back["changes"], 0, name)
        self.check_all_equal(agents)

    def test_links_that_flap_while_everybody_writes(self):
        seed = self.seed or random.SystemRandom().getrandbits(31)
        print(f"seed {seed}; again with: --seed {seed} --flaps {self.flaps}", file=sys.stderr)
        draw = random.Random(seed)
        agents = {name: self.agent_on(name) for name in self.hosts}
        for _ in range(self.flaps):
            for agent in agents.values():
                self.incr(agent, draw.randint(1, 20))
            host = self.hosts[draw.choice(list(self.hosts))]
            cut, heal = draw.choice((
                (host.unplug, host.plug), (host.swallow, host.pass_on),
                (lambda: host.misdirect(self.hive), lambda: host.direct(self.hive)),
                (lambda: self.hive.misdirect(host), lambda: self.hive.direct(host))))
            cut()
            time.sleep(draw.choice((0.01, 0.05, 0.2, 0.5)))  # how long it is out
            heal()
        self.check_all_equal(agents)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--flaps", type=int, default=Links.flaps)
    given, rest = parser.parse_known_args()
    Links.seed, Links.flaps = given.seed, given.flaps
    namespaces.main(argv=[sys.argv[0], *rest])
