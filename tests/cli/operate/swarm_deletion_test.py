"""Deleting a swarm, on a real store."""

import json
import signal

import program


class SwarmDeletion(program.Case):
    def test_deletion_survives_a_crash_and_an_old_replica_is_emptied(self):
        coordinator = self.serve()
        self.out("state", "put", "old", "1")
        agent = self.attached_agent("a", "--data", "a")
        agent.wait_for("caught_up", again=True)
        agent.close_input()  # an attached agent might still receive the deletion as an update
        agent.wait()
        agent = self.attached_agent("b")
        self.out("swarm", "rm", "default", "--yes", "--force")
        self.assertIn("was deleted", agent.wait_for("link", state="ended")["text"])
        agent.wait()
        coordinator.end()

        self.serve()
        self.assertEqual(self.json("status")["swarms"], [])
        self.assertEqual(self.json("state", "put", "new", "2")["revision"], 3)
        self.expect(3, "state", "get", "old")
        agent = self.attached_agent("a", "--data", "a")
        self.assertTrue(agent.wait_for("caught_up", again=True)["snapshot"])
        agent.send({"op": "status", "id": 1})
        self.assertEqual(agent.wait_for("status", id=1)["keys"], 1)

    def test_an_agent_that_was_away_does_not_create_the_swarm_again(self):
        self.serve()
        self.out("state", "put", "old", "1")
        agent = self.attached_agent("a", "--data", "a")
        agent.wait_for("caught_up", again=True)
        agent.close_input()
        agent.wait()
        self.out("swarm", "rm", "default", "--yes", "--force")
        agent = self.agent("a", "--data", "a")
        self.assertIn("was deleted", agent.wait_for("link", state="ended")["text"])
        self.assertEqual(self.json("status")["swarms"], [])

    def test_queued_writes_stay_out_of_a_new_swarm_of_the_same_name(self):
        def run(name, calls, *options):
            done = self.waggle("agent", "run", "--id", name, "--data", name, *options,
                               input="".join(json.dumps(one) + "\n" for one in calls))
            return [event for event in map(json.loads, done.stdout.splitlines())
                    if event["event"] == "settled"]

        server = self.serve()
        self.out("state", "incr", "budget", "500")
        replicas = {"ada": (), "bob": ("--subscribe", "budget"), "eve": ("--subscribe", "other")}
        spend = {"op": "incr", "key": "budget", "amount": -10}
        for name, options in replicas.items():
            run(name, [{"op": "delta"}], *options)
            run(name, [spend], "--coordinator", "ipc://offline", "--drain", "0s", *options)
        self.out("swarm", "rm", "default", "--yes")
        self.out("state", "incr", "budget", "100")
        server.signal(signal.SIGKILL)
        server.wait()
        self.serve()
        for name, options in replicas.items():
            [old] = run(name, [{"op": "delta"}], "--drain", "1m", *options)
            self.assertEqual((old["code"], old["returned"]["value"]), ("rejected", -10), name)
            [new] = run(name, [spend], "--drain", "1m", *options)
            self.assertEqual(new["code"], "committed", name)
        self.assertEqual(self.json("state", "get", "budget")["value"], 70)

    def test_deleted_swarms_count_against_no_limit(self):
        coordinator = self.serve()
        for number in range(110):
            name = f"s{number:063}"
            self.out("state", "put", "k", "1", "--swarm", name)
            self.out("swarm", "rm", name, "--yes")
        coordinator.signal(signal.SIGTERM)
        self.assertEqual(coordinator.wait(), 0)
        self.serve()
        self.out("state", "put", "k", "1")
        self.until(lambda: self.json("status")["counters"].get("store_marker_syncs", 0) > 0,
                   "the head marker is written")
        self.assertEqual(self.json("status")["counters"]["store_marker_failed"], 0)


if __name__ == "__main__":
    program.main()
