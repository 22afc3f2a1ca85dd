"""The classes for an embedded coordinator, given the address of a running one."""

import waggle
from program import Case, main


class RunningCoordinatorTest(Case):
    def test_one_script_works_against_either_kind(self):
        self.serve("--memory")
        for coordinator in (waggle.SwarmCoordinator(), self.endpoint):
            with (self.subTest(coordinator), waggle.StateSynchronizer(coordinator) as hive,
                  waggle.Agent("ada", hive.coordinator, swarm="s", on_proposal=lambda _: True,
                               on_state_request=lambda _: {"nest": "oak"})):
                self.assertTrue(hive.synchronize_state("s", "nest"))
                [change] = hive.delta_sync("s", 0)
                self.assertEqual((change.value, hive.delta_sync("s", change.cursor)), ("oak", []))
                self.assertEqual(hive.coordinator.get_topology_info()["agent_count"], 1)
                self.assertTrue(waggle.ConsensusManager(coordinator).request_consensus("go"))
                self.assertTrue(hive.clear_state("s", "nest"))
        self.out("status")  # closing has not stopped it

    def test_its_clients_reconnect_after_a_restart(self):
        server = self.serve()
        hive = self.enterContext(waggle.StateSynchronizer(self.endpoint))
        hive.coordinator.client().put("plan", "north")
        server.end()
        self.serve(listen=self.endpoint)
        self.assertEqual(hive.get_state("default", "plan").value, "north")

    def test_what_it_cannot_do_is_refused(self):
        with self.assertRaisesRegex(waggle.Rejected, "has its own policies"):
            waggle.StateSynchronizer("ipc://none", None, waggle.ConflictResolver("crdt"))
        for wrong in ("", 4600):
            with self.assertRaisesRegex(waggle.Rejected, "or an address"):
                waggle.ConsensusManager(wrong)


if __name__ == "__main__":
    main()
