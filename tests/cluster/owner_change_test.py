"""Work that must go on when a swarm gets another owner or shard."""

import concurrent.futures
import json
import threading
from typing import Any

import program
from database_case import fetch, request
from move_case import MoveCase
from postgres import wait_until

HTTP = ("--http", "127.0.0.1:0")


class OwnerChanges(MoveCase):
    def call(self, node: Any, operation: str, **arguments: object) -> Any:
        status, body = fetch(node, f"/v1/{operation}", arguments)
        self.assertEqual(status, 200, body)
        return json.loads(body)

    def assert_streams(self, stream: Any, key: str) -> None:
        for line in stream:
            self.assertNotIn(line, (b"event: error\n", b"event: reset\n"))
            if f'"key":"{key}"'.encode() in line:
                return
        self.fail("the stream ended")

    def test_http_waits_writes_and_streams_go_on(self) -> None:
        nodes = [self.node(name, *HTTP, "--cluster-shards", 2, "--timeout", "30s") for name in "ab"]
        self.await_shards("owner", ["a", "b"])
        self.put("key", "value")
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(8))
        done = threading.Event()
        self.addCleanup(done.set)

        def count(node: Any) -> int:
            sent = 0
            while not done.wait(0.01):
                self.call(node, "incr", key="count")
                sent += 1
            return sent

        writers = [pool.submit(count, node) for node in nodes]
        for number, change in enumerate([
                lambda: self.move(1),
                lambda: self.admin("drain", self.shards("owner")[1]),
                lambda: (self.move(0), self.admin("remove-shard", 1))]):
            name = f"step{number}"
            self.out("task", "add", "work", "--id", name)
            streams = [self.enterContext(request(node, "/v1/events?prefix=step")) for node in nodes]
            waits = [pool.submit(self.call, node, "task_wait", task_id=[name], wait="35s")
                     for node in nodes]
            for node in nodes:
                wait_until(lambda: "waggle_http_waits 1" in fetch(node, "/metrics")[1], "the wait")
            change()
            self.out("task", "run", "--count", 1, "--", "true")
            self.put(name, "done")
            for wait, stream in zip(waits, streams):
                wait.result()
                self.assert_streams(stream, name)
        done.set()
        self.assertEqual(sum(writer.result() for writer in writers), int(self.get("count")))
        for node in nodes:
            self.stop(node)

    def test_a_stream_outlasts_a_takeover_that_is_longer_than_the_timeout(self) -> None:
        owner = self.node("a", lease="4s")
        self.put("key", "value")
        standby = self.node("b", *HTTP, "--timeout", "1s")

        def opened() -> Any:
            response = self.enterContext(request(standby, "/v1/events"))
            return response.status == 200 and response

        stream = wait_until(opened, "the stream")
        owner.end()
        self.put("later", "value")
        self.assert_streams(stream, "later")

    def test_a_deletion_whose_owner_dies_is_not_reported_as_a_missing_swarm(self) -> None:
        owner = self.node("a", lease="3s")
        self.put("key", "value")
        # Stops the owner after the commit, and before it can answer.
        self.sql("CREATE SEQUENCE tries", "ALTER TABLE waggle.placement ADD CONSTRAINT held CHECK "
                 "(CASE state WHEN 'deleted' THEN nextval('tries') < 0 ELSE true END)")
        self.node("b")
        command = self.start("swarm", "rm", "default", "--yes", "--coordinator", self.endpoint,
                             "--timeout", program.REQUEST_TIMEOUT)
        wait_until(lambda: self.sql("SELECT is_called FROM tries") == "t", "the commit")
        owner.end()
        self.sql("ALTER TABLE waggle.placement DROP CONSTRAINT held")
        self.assertEqual(command.wait(), 6)
        self.assertIn("the swarm no longer exists", command.messages)

    def test_the_configured_schedule_of_a_removed_shard_goes_on(self) -> None:
        self.node("a", "--cluster-shards", 2, config="".join(
            f'[[schedule]]\nname = "of-{swarm}"\nswarm = "{swarm}"\nevery = "1h"\n'
            for swarm in "xy"))
        self.await_owners()
        swarm = self.sql("SELECT swarm FROM waggle.placement WHERE shard = 1")
        self.admin("remove-shard", 1, "--force")
        self.put("key", "value", "--swarm", swarm)
        wait_until(lambda: f"of-{swarm}" in self.out("schedule", "ls", "--swarm", swarm), "it")


if __name__ == "__main__":
    program.main()
