"""The base of tests that move swarms between shards."""

import contextlib
import threading

from database_case import DatabaseCase
from postgres import wait_until

# Keeps a move from entering the state in the table `held`. A node repeats a write that fails,
# except for the one that makes a move ready, which is skipped instead.
HOLD = """
CREATE TABLE held (state text);
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  IF NEW.move_state = OLD.move_state OR NEW.move_state NOT IN (SELECT state FROM held) THEN
    RETURN NEW;
  ELSIF NEW.move_state = 'ready' THEN
    NEW.move_problem = 'held';
    NEW.move_state = OLD.move_state;
    RETURN NEW;
  END IF;
  RAISE 'held';
END $$;
CREATE TRIGGER hold BEFORE UPDATE ON waggle.cluster FOR EACH ROW EXECUTE FUNCTION hold()"""
NEXT_STATE = {"copying": "ready", "ready": "paused", "paused": "done"}


class MoveCase(DatabaseCase):
    def shard_of(self, swarm="default"):
        return int(self.sql(f"SELECT shard FROM waggle.placement WHERE swarm = '{swarm}'"))

    def await_owners(self):
        wait_until(lambda: all(self.shards("owner")), "the owners")

    def move(self, shard, swarm="default"):
        self.await_owners()
        return self.admin("move", swarm, "--shard", shard, "--timeout", "35s")

    def refused(self, code, *arguments):
        return self.expect(code, "cluster", *arguments, *self.cluster).stderr

    @contextlib.contextmanager
    def held_move(self, state, shard, swarm="default"):
        """Yields the command of a move that has done the work of `state` and cannot leave it."""
        if not self.sql("SELECT to_regclass('held')"):
            self.sql(HOLD)
        self.sql(f"INSERT INTO held VALUES ('{NEXT_STATE[state]}')")
        self.await_owners()
        command = self.start("cluster", "move", swarm, "--shard", shard, "--json", *self.cluster)
        wanted = "copying|held" if state == "copying" else f"{state}|"
        query = "SELECT move_state, move_problem FROM waggle.cluster"
        wait_until(lambda: self.sql(query) == wanted, f"the state {state}")
        yield command
        self.sql("DELETE FROM held", "UPDATE waggle.cluster SET move_state = 'ready', "
                 "move_problem = '' WHERE move_state = 'copying' AND move_problem = 'held'")

    @contextlib.contextmanager
    def counting(self, agent):
        """Keeps increments of "count" in flight, and then checks that each applied once."""
        done = threading.Event()
        sent = []

        def write():
            while not done.wait(0.02):
                sent.append(f"incr-{len(sent)}")
                agent.send({"op": "incr", "key": "count", "id": sent[-1]})

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            done.set()
            writer.join()
        for name in sent:
            self.assertTrue(agent.wait_for("settled", again=True, id=name)["ok"])
        self.assertEqual(agent.ask(op="get", key="count", id="count")["value"], len(sent))
        self.assertNotIn("writes_lost", [event["event"] for event in agent.events])
        snapshots = [event for event in agent.events if event.get("snapshot")]
        self.assertEqual([event["from"] for event in snapshots], [None])
        self.count = len(sent)
