"""Kills the command and the owners at each step of a move, while an agent writes."""

import signal

import program
from move_case import MoveCase
from postgres import wait_until


class MoveFaults(MoveCase):
    """Leases are short, so the test must tolerate extra takeovers on a busy machine."""

    heartbeat = program.SHORT_HEARTBEAT

    def start_node(self, name, **options):
        self.nodes[name] = self.node(name, "--cluster-shards", 2, lease="4s", **options)
        self.endpoint = ",".join(node.ready["endpoint"] for node in self.nodes.values())

    def await_separate_owners(self):
        def separate():
            owners = self.shards("owner")
            return set(owners) == set(self.nodes) and owners
        return wait_until(separate, "each node to own a shard")

    def test_every_write_applies_once_whoever_dies(self):
        self.nodes = {}
        for name in "ab":
            self.start_node(name)
        self.put("key", "value")
        before = self.epoch(), self.history("key")
        deaths = (("copying", "target"), ("ready", "source"),
                  ("paused", "source"), ("paused", "target"))
        with self.counting(self.attached_agent("writer")):
            for state, victim in program.by_tier(deaths[::2], deaths):
                owners = self.await_separate_owners()
                source = self.shard_of()
                target = 1 - source
                name = owners[source if victim == "source" else target]
                with self.held_move(state, target) as command:
                    command.signal(signal.SIGKILL)
                    self.nodes[name].end()
                    if state == "paused":
                        wait_until(lambda: name not in self.shards("owner"), "the lease to end")
                self.start_node(name, listen=self.nodes[name].ready["endpoint"])
                wait_until(lambda: self.sql("SELECT move_state FROM waggle.cluster")
                           in ("done", "failed"), "the move to end by itself")
                self.assertEqual(self.get("key"), "value")
                move = ("cluster", "move", "default", "--shard", target, *self.cluster)
                wait_until(lambda: self.waggle(*move).returncode == 0, "the repeated command")
                self.assertEqual(self.shards("swarms")[target], ["default"])
        self.assertEqual((self.epoch(), self.history("key")), before)
        self.assertEqual(self.get("count"), str(self.count))
        for shard in (0, 1):
            saved = self.admin("snapshot", f"saved{shard}", "--shard", shard,
                               "--cluster-single-database")
            self.assertEqual(saved["swarms"], int(shard == target))


if __name__ == "__main__":
    program.main()
