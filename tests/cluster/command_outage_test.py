"""The cluster commands during an outage of the database."""

import contextlib
from collections.abc import Iterator
from typing import Any

import program
from move_case import MoveCase
from postgres import wait_until


class CommandOutages(MoveCase):
    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.postgres.sql(f"ALTER DATABASE {self.database} ALLOW_CONNECTIONS false",
                          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                          f"WHERE datname = '{self.database}'")
        yield
        self.postgres.sql(f"ALTER DATABASE {self.database} ALLOW_CONNECTIONS true")

    def result_of(self, command: program.Process) -> Any:
        self.assertEqual(command.wait(), 0, command.messages)
        return command.events[0]

    def test_a_move_waits_through_it_or_says_that_it_may_go_on(self) -> None:
        self.node("a", "--cluster-shards", 2)
        self.put("key", "value")
        with self.held_move("copying", 1) as patient:
            hasty = self.start("cluster", "move", "default", "--shard", 1, "--timeout", "3s",
                               "--cluster", f"{self.cluster[1]} application_name=hasty")
            wait_until(lambda: hasty.process.poll() or self.sql(
                "SELECT 1 FROM pg_stat_activity WHERE application_name = 'hasty' AND state = 'idle'"
                " AND query LIKE '%waggle.node%' AND query_start > backend_start + '1 s'"), "it")
            with self.outage():
                self.assertEqual(hasty.wait(), 6, hasty.messages)
        self.assertTrue(self.result_of(patient)["moved"])

    def test_a_drain_that_starts_during_it_waits_for_the_nodes_to_return(self) -> None:
        self.node("a")
        self.put("key", "value")
        self.node("b")
        with self.outage():
            drain = self.start("cluster", "drain", "a", *self.cluster)
            drain.wait_for_message("retrying until --timeout")
            self.assertIn("not currently accepting", self.refused(5, "status", "--timeout", "1s"))
        self.assertEqual(drain.process.wait(program.PATIENCE), 0)
        self.assertEqual(self.shards("owner"), ["b"])

    def test_a_wrong_password_or_option_is_not_retried(self) -> None:
        for option in ("password=x", "sslmode=requier", "sslmode=require", "port=x"):
            done = self.expect(5, "cluster", "status", "--cluster", f"{self.cluster[1]} {option}")
            self.assertNotIn("retrying", done.stderr)

    def test_a_change_whose_confirmation_was_lost_is_reported_as_done(self) -> None:
        single = self.serve("--data", "single")
        self.put("key", "value")
        self.stop(single)
        self.node("a")
        # A warning makes a commit doubtful, as when its wait for a replica is cancelled.
        self.sql("CREATE FUNCTION doubt() RETURNS trigger LANGUAGE plpgsql AS "
                 "$$ BEGIN RAISE WARNING 'in doubt'; RETURN NULL; END $$",
                 *(f"CREATE TRIGGER doubt AFTER {event} FOR EACH ROW EXECUTE FUNCTION doubt()"
                   for event in ("INSERT OR DELETE ON waggle.shard", "INSERT ON waggle.checkpoint",
                                 "UPDATE OF move_id ON waggle.cluster")))
        self.assertEqual(self.admin("import", "--store", "single", self.join[-1])["shard"], 1)
        self.assertTrue(self.move(0)["moved"])
        self.assertTrue(self.admin("remove-shard", 1)["removed"])
        self.assertEqual((self.shards("shard"), self.get("key")), ([0], "value"))


if __name__ == "__main__":
    program.main()
