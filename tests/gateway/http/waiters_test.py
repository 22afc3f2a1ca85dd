"""Many waits and streams at once."""

import json
import os
import signal

import program
from http_case import HttpCase, next_event

CROWD = 150


class Waiters(HttpCase):
    def threads(self):
        return len(os.listdir(f"/proc/{self.server.process.pid}/task"))

    def pulls(self):
        return self.call("/v1/coordinator_status")["counters"]["delta_chunks"]

    def test_waits_and_streams_hold_no_thread_and_all_get_their_answers(self):
        self.serve_http("--memory")
        self.put("first")
        before = self.threads()
        streams = [self.stream("?prefix=news") for _ in range(CROWD)]
        workers = [self.begin("/v1/task_claim", {"wait": "1h"}) for _ in range(CROWD)]
        readers = [self.begin(f"/v1/get?key=news&at_least={CROWD}") for _ in range(20)]
        self.await_metrics({"http_streams": CROWD, "http_waits": CROWD + len(readers)})
        self.assertLess(self.threads() - before, 10)

        self.put("news", "hello")
        added = {self.call("/v1/task_add", {"title": "work"})["id"] for _ in workers}
        self.assertEqual({json.load(worker.getresponse())["task_id"] for worker in workers},
                         added)
        for answer in [*map(next_event, streams), *(json.load(r.getresponse()) for r in readers)]:
            self.assertEqual(answer["value"], "hello")

    def test_idle_streams_share_one_poll_that_outlives_any_of_them(self):
        self.serve_http("--memory")
        self.put("first")
        # The prefixes é and è share their first byte.
        idle = [self.stream(f"?prefix=%C3%A9{number}/&since=1") for number in range(CROWD)]
        busy = self.stream("?prefix=%C3%A8/")
        for stream in idle:
            self.assertEqual(next_event(stream, synced=True)["event"], "synced")

        def pulls_for_a_write(number):
            before = self.pulls()
            self.put("è/key", number)
            self.assertEqual(next_event(busy)["value"], number)
            return self.pulls() - before

        # Each stream also pulls once per heartbeat, which may coincide with some of the writes.
        self.assertLess(min(map(pulls_for_a_write, range(3))), CROWD // 2)
        for stream in idle[:-1]:
            stream.close()
        self.await_metrics({"http_streams": 2})
        self.put(f"é{CROWD - 1}/key", "last")
        self.assertEqual(next_event(idle[-1])["value"], "last")

    def test_the_server_stops_while_clients_wait(self):
        self.serve_http("--memory")
        stream = self.stream()
        worker = self.begin("/v1/task_claim", {"wait": "1h"})
        self.connect().connect()
        self.await_metrics({"http_waits": 1})
        self.server.signal(signal.SIGTERM)
        self.assertEqual(worker.getresponse().status, 503)
        stream.read()
        self.assertEqual(self.server.wait(), 0)


if __name__ == "__main__":
    program.main()
