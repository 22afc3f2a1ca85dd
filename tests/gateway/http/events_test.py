"""The change stream."""

import program
from http_case import HttpCase, next_event


class Events(HttpCase):
    def test_it_waits_for_the_swarm_and_filters_by_prefix(self):
        self.serve_http("--memory")
        stream = self.stream("?prefix=job/")
        self.put("other")
        forged = "a\n\nevent: reset\ndata: {}\n\n"
        self.put("job/1", forged)
        self.assertEqual(next_event(stream)["value"], forged)
        self.call("/v1/delete", {"key": "job/1"})
        self.assertTrue(next_event(stream)["deleted"])

    def test_it_resumes_after_a_restart_from_the_last_event_id(self):
        self.serve_http()
        self.put("old")
        stream = self.stream()
        self.put("seen")
        seen = next_event(stream)
        self.assertEqual(seen["key"], "seen")
        self.put("missed")
        self.server.end()
        self.serve_http()
        resumed = self.stream("?since=0", headers={"Last-Event-ID": seen["id"]})
        self.assertEqual(next_event(resumed)["key"], "missed")

    def test_only_the_last_change_of_a_commit_has_an_id(self):
        self.serve_http("--memory")
        self.call("/v1/group", {"entries": [{"op": "incr", "key": key} for key in "ab"]})
        stream = self.stream("?since=0")
        self.assertIsNone(next_event(stream)["id"])
        self.assertRegex(next_event(stream)["id"], "@1$")

    def test_synced_ends_the_initial_state_and_the_state_after_a_reset(self):
        def events(stream, count):
            return [(event["event"], event.get("key"), event.get("consistent", False))
                    for event in (next_event(stream, synced=True) for _ in range(count))]

        synced = ("synced", None, False)
        self.serve_http("--memory")
        self.assertEqual(events(self.stream("?since=0"), 1), [synced])
        for key in "ab":
            self.put(key, key * 200_000)  # one chunk each
        stream = self.stream("?since=0")
        self.assertEqual(events(stream, 3), [("change", "a", False), ("change", "b", True), synced])
        self.put("c")
        self.assertEqual(events(stream, 1), [("change", "c", True)])
        self.call("/v1/clear", {"yes": True})
        self.assertEqual(events(stream, 2), [("reset", None, False), synced])

    def test_a_compacted_cursor_gets_a_reset_and_the_whole_state(self):
        self.serve_http("--memory")
        for key in "abcd":
            self.put(key, key * 200_000)  # one chunk each
        self.call("/v1/delete", {"key": "a"})
        self.call("/v1/compact", {"floor": 5})
        stream = self.stream("?since=2")
        self.assertEqual(next_event(stream)["event"], "reset")
        self.assertEqual([next_event(stream)["key"] for _ in range(3)], list("bcd"))

    def test_clearing_or_deleting_the_swarm_resets_it(self):
        self.serve_http("--memory")
        for operation in ("clear", "swarm_delete"):
            self.put(operation)
            stream = self.stream()
            self.call("/v1/" + operation, {"yes": True})
            self.assertEqual(next_event(stream)["event"], "reset")

    def test_bad_parameters_are_refused_before_it_starts(self):
        self.serve_http("--memory")
        for query in ("since=yesterday", "from=1", "prefix=" + "k" * 5000):
            self.call("/v1/events?" + query, status=400)


if __name__ == "__main__":
    program.main()
