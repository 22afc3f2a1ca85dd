"""The counter shares of an agent's instances."""

import program
from http_case import HttpCase
from members_test import Member

POLICY = '[[policy]]\nprefix = "grow"\ntype = "grow-counter"\n'


class InstanceShares(HttpCase):
    def setUp(self) -> None:
        super().setUp()
        self.serve_http(config=POLICY, heartbeat="5s")
        self.members: dict[str, Member] = {}

    def join(self, *names: str, exact: bool = False) -> None:
        """Without `exact`, each name must be the first free instance of its agent."""
        for name in names:
            wanted = name if exact else name.split("~")[0]
            self.members[name] = Member(self, id=wanted, exact_id=exact, ttl="10m")
            self.assertEqual(self.members[name].agent, name)

    def leave(self, *names: str) -> None:
        for name in names:
            self.members.pop(name).leave()
        self.await_metrics({"http_members": len(self.members)})
        self.await_gone(*names)

    def await_gone(self, *names: str) -> None:
        self.until(lambda: set(names).isdisjoint(self.out("agent", "ls").split()), "they have left")

    def sync(self, key: str = "n") -> float:
        self.out("sync", key)
        receipts = self.json("receipt", "verify", key)["receipts"]
        self.assertEqual({one["result"] for one in receipts}, {"holds"})
        return float(self.out("state", "get", key))

    def offer(self, name: str, total: float, key: str = "n") -> float:
        """Returns the counter after the round."""
        self.members[name]("offer", key=key, value=total, crdt="counter")
        return self.sync(key)

    def leave_a_share(self, total: float, key: str = "n", exact: bool = False) -> None:
        self.join("ada", "ada~2", exact=exact)
        self.offer("ada~2", total, key)
        self.leave("ada", "ada~2")

    def test_a_share_follows_a_process_to_its_new_name(self) -> None:
        self.leave_a_share(5.5)
        self.join("ada")
        self.assertEqual(self.offer("ada", 7), 7)
        self.join("ada~2")
        self.assertEqual(self.offer("ada~2", 1), 8)

    def test_a_name_without_room_for_a_number_joins_once(self) -> None:
        self.join("n" * 64)
        with self.assertRaisesRegex(AssertionError, "leaves no room for the number"):
            Member(self, id="n" * 64)

    def test_a_share_follows_past_an_idle_process_that_took_its_name(self) -> None:
        self.join("ada")
        self.offer("ada", 5)
        self.leave("ada")
        self.join("ada", "ada~2")
        self.assertEqual(self.offer("ada~2", 7), 7)
        self.assertEqual(self.offer("ada", 1), 8)

    def test_a_share_stays_with_a_new_process_that_has_offered_to_it(self) -> None:
        self.join("ada")
        self.offer("ada", 5)
        self.leave("ada")
        self.join("ada", "ada~2")
        self.assertEqual(self.offer("ada", 5), 5)
        self.assertEqual(self.offer("ada~2", 7), 12)

    def test_an_unchanged_share_follows_too(self) -> None:
        self.leave_a_share(5)
        self.join("ada")
        self.assertEqual(self.offer("ada", 5), 5)
        self.join("ada~2")
        self.assertEqual(self.offer("ada~2", 6), 11)

    def test_agents_that_are_started_with_numbers_keep_their_shares(self) -> None:
        self.attached_agent("worker")
        for name, total, expected in ("worker~1", 5, 5), ("worker~3", 7, 12):
            agent = self.attached_agent(name)
            agent.ask(id=1, op="offer", key="n", value=total, crdt="counter")
            self.assertEqual(self.sync(), expected)
            agent.close_input()
            agent.wait()
            self.await_gone(name)

    def test_a_chosen_name_or_another_agent_takes_no_share(self) -> None:
        self.leave_a_share(5)
        self.join("ada", exact=True)
        self.assertEqual(self.offer("ada", 7), 12)
        self.join("bob")
        self.assertEqual(self.offer("bob", 8), 20)

    def test_a_chosen_name_keeps_its_share_even_if_it_is_assigned_later(self) -> None:
        self.leave_a_share(5, exact=True)
        self.leave_a_share(1, "other")
        self.join("ada")
        self.assertEqual(self.offer("ada", 7), 12)

    def test_a_share_also_passes_on_after_a_restart(self) -> None:
        self.leave_a_share(5)
        self.server.end()
        self.serve_http(config=POLICY, heartbeat="5s")
        self.join("ada")
        self.assertEqual(self.offer("ada", 7), 7)

    def test_an_instance_that_ran_alongside_keeps_its_share(self) -> None:
        self.join("ada", "ada~2")
        self.offer("ada~2", 5)
        self.leave("ada~2")
        self.assertEqual(self.offer("ada", 7), 12)

    def test_a_rolling_restart_continues_a_total_that_has_not_fallen(self) -> None:
        self.join("ada")
        self.offer("ada", 100)
        self.offer("ada", 100, "other")
        self.join("ada~2")
        self.leave("ada")
        self.assertEqual(self.offer("ada~2", 101), 101)
        self.assertEqual(self.offer("ada~2", 3, "other"), 103)

    def test_the_report_says_when_a_total_may_count_twice(self) -> None:
        self.join("ada", "ada~2")
        self.offer("ada~2", 5)
        self.leave("ada~2")
        self.members["ada"]("offer", key="n", value=7, crdt="counter")
        self.assertIn("ada is added to that of ada~2", self.json("sync", "n")["keys"][0]["text"])

    def test_the_report_says_when_a_total_is_added_to_that_of_a_running_instance(self) -> None:
        self.join("ada", "ada~2")
        self.offer("ada", 5)
        self.members["ada~2"]("offer", key="n", value=7, crdt="counter")
        self.assertIn("ada~2 is added to that of ada", self.json("sync", "n")["keys"][0]["text"])

    def test_a_lower_total_for_a_grow_counter_is_a_new_share(self) -> None:
        self.leave_a_share(5, "grow")
        self.join("ada")
        self.assertEqual(self.offer("ada", 1, "grow"), 6)


if __name__ == "__main__":
    program.main()
