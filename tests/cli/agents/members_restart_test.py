"""What decides a round, a proposal or a message outlives the coordinator's process."""

import json
import signal

import program

POLICIES = """
[[policy]]
prefix = "nest"
strategy = "quorum"

[[policy]]
prefix = "doc"
strategy = "merge"
"""


class RestartCase(program.Case):
    heartbeat = "1m"  # nothing here may wait for one

    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=POLICIES)

    def restart(self):
        self.coordinator.end()
        self.coordinator = self.serve(listen=self.endpoint, config=POLICIES)

    def members(self, *names):
        return [self.attached_agent(name) for name in names]


class Roster(RestartCase):
    def test_a_round_directly_after_a_restart_asks_every_member(self):
        for number, agent in enumerate(self.members("ada", "bob", "eve")):
            agent.ask(op="offer", key="nest", value=number)
        self.restart()
        report = self.json("sync", "nest", code=4)
        self.assertEqual((report["outcome"], report["expected"]), ("no_quorum", 3))

    def test_a_member_that_has_not_returned_is_missing_and_keeps_its_vote(self):
        ada, bob = self.members("ada", "bob")
        ada.ask(op="offer", key="nest", value="oak")
        bob.signal(signal.SIGSTOP)
        self.restart()
        self.restart()
        ada.ask(op="delta")
        report = self.json("sync", "nest", "--timeout", program.BRIEF_TIMEOUT, code=8)
        self.assertEqual(report["missing"], ["bob"])
        self.out("propose", "go", "--id", "p")
        self.assertEqual(sorted(self.json("proposal", "show", "p")["electorate"]), ["ada", "bob"])

    def test_a_member_that_has_left_is_not_awaited(self):
        _, bob = self.members("ada", "bob")
        bob.close_input()
        bob.wait()
        self.until(lambda: self.json("sync", "nest")["expected"] == 1, "bob has left")
        self.restart()
        self.assertEqual(self.json("sync", "nest")["answered"], ["ada"])

    def test_a_member_that_leaves_directly_after_a_restart_is_not_awaited(self):
        _, bob = self.members("ada", "bob")
        self.restart()
        bob.close_input()
        bob.wait()
        self.assertEqual(self.json("sync", "any", "--timeout", "20s")["answered"], ["ada"])

    def test_an_area_round_does_not_wait_for_a_member_without_entities(self):
        ada, bob = self.members("ada", "bob")
        ada.ask(op="presence_set", space="yard", entity="e", position=[0, 0])
        bob.signal(signal.SIGSTOP)
        self.restart()
        report = self.json("sync", "any", "--space", "yard", "--at", "0,0", "--radius", 5)
        self.assertEqual(report["answered"], ["ada"])


class Results(RestartCase):
    def test_an_offer_after_a_restart_loses_to_a_later_put(self):
        [ada] = self.members("ada")
        self.out("state", "put", "mode", "first")
        self.restart()
        self.out("sync", "mode")
        ada.ask(op="offer", key="mode", value="older")
        self.out("state", "put", "mode", "later")
        self.out("sync", "mode")
        self.assertEqual(self.out("state", "get", "mode"), "later")

    def test_a_report_that_is_repeated_after_the_agent_restarts_changes_nothing(self):
        report = json.dumps({"key": "doc", "value": {"a": 1}})
        options = ["--data", self.directory / "ada", "--on-state-request", f"echo '{report}'"]
        ada = self.attached_agent("ada", *options)
        self.out("sync", "doc")
        self.out("state", "put", "doc", '{"a":2}', "--type", "json")
        ada.end()
        self.attached_agent("ada", *options).ask(op="delta")
        self.out("sync", "doc")
        self.assertEqual(self.json("state", "get", "doc")["value"], {"a": 2})

    def test_deliveries_are_counted_across_a_restart(self):
        [ada] = self.members("ada")
        ada.ask(op="message_send", to="ada", body="hello")
        for expected in 1, 2, 3:
            ada.ask(op="delta")
            [message] = ada.ask(op="message_receive")["messages"]
            self.assertEqual(message["deliveries"], expected)
            self.restart()

    def test_a_cursor_is_refused_in_another_swarm(self):
        for swarm in "one", "two":
            self.out("state", "put", "k", swarm, "--swarm", swarm)
        cursor = self.json("delta", "--since", "0", "--swarm", "one")["to"]
        self.restart()
        self.assertEqual(self.json("delta", "--since", cursor, "--swarm", "one")["changes"], [])
        self.assertIn("another swarm",
                      self.expect(5, "delta", "--since", cursor, "--swarm", "two").stderr)


if __name__ == "__main__":
    program.main()
