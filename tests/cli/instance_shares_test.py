"""The counter shares of an agent's instances."""

import program

POLICY = '[[policy]]\nprefix = "grow"\ntype = "grow-counter"\n'


class InstanceShares(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve(config=POLICY, heartbeat="5s")
        self.members: dict[str, program.Process] = {}
        self.offers = 0

    def join(self, name: str) -> None:
        self.members[name] = self.attached_agent(name)

    def leave(self, name: str) -> None:
        agent = self.members.pop(name)
        agent.close_input()
        agent.wait()
        self.until(lambda: name not in self.out("agent", "ls").split(), f"{name} has left")

    def offer(self, name: str, total: float, key: str = "n") -> float:
        """Returns the counter after the round. The agent joins first if necessary."""
        if name not in self.members:
            self.join(name)
        self.offers += 1
        self.members[name].send(
            {"op": "offer", "key": key, "value": total, "crdt": "counter", "id": self.offers})
        self.members[name].wait_for("offered", id=self.offers)
        self.out("sync", key)
        receipts = self.json("receipt", "verify", key)["receipts"]
        self.assertEqual({one["result"] for one in receipts}, {"holds"})
        return float(self.out("state", "get", key))

    def test_a_share_follows_a_process_to_its_new_name(self) -> None:
        self.offer("ada", 100)
        self.assertEqual(self.offer("ada~2", 5.5), 105.5)
        self.leave("ada~2")
        self.assertEqual(self.offer("ada~3", 7), 107)
        self.assertEqual(self.offer("ada~2", 1), 108)

    def test_an_unchanged_share_follows_after_a_restart_of_the_coordinator(self) -> None:
        self.offer("ada~2", 5)
        self.leave("ada~2")
        self.server.end()
        self.serve(config=POLICY, heartbeat="5s")
        self.assertEqual(self.offer("ada", 5), 5)
        self.assertEqual(self.offer("ada~2", 1), 6)

    def test_an_instance_that_ran_alongside_keeps_its_share(self) -> None:
        self.join("ada")
        self.offer("ada~2", 5)
        self.leave("ada~2")
        self.assertEqual(self.offer("ada", 7), 12)

    def test_another_agent_takes_no_share(self) -> None:
        self.offer("worker~1", 5)
        self.leave("worker~1")
        self.assertEqual(self.offer("worker~2", 7), 12)
        self.assertEqual(self.offer("bob", 8), 20)

    def test_a_lower_total_for_a_grow_counter_is_a_new_share(self) -> None:
        self.offer("ada", 5, "grow")
        self.leave("ada")
        self.assertEqual(self.offer("ada~2", 1, "grow"), 6)


if __name__ == "__main__":
    program.main()
