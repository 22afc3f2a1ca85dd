"""A backlog of many pages reads the same in every front end, and bulk calls apply once."""

import json
import random

import program
from http_case import HttpCase, next_event


class CatchUp(HttpCase):
    def setUp(self):
        super().setUp()
        self.serve_http()

    def load(self, prefix, count):
        dice = random.Random(1)
        records = ({"key": f"{prefix}/{n}", "value": dice.randbytes(500).hex() + 'é"\n'}
                   for n in range(count))
        self.out("state", "import", "-", input="\n".join(map(json.dumps, records)))

    def cursor(self):
        return self.call("/v1/changes?since=0&prefix=none")["to"]

    def test_every_reader_gets_the_same_changes(self):
        self.load("old", 10)
        since = self.cursor()
        self.load("new", 3_000)
        self.out("state", "rm", "old/1")
        self.out("state", "incr", "count")
        delta = self.json("delta", "--since", since)
        self.assertEqual(delta, self.call(f"/v1/changes?since={since}"))
        self.assertEqual(len(delta["changes"]), 3_002)
        table = self.out("delta", "--since", since).splitlines()
        self.assertEqual([row.split()[1] for row in table],
                         ["KEY", *(change["key"] for change in delta["changes"])])
        tail = self.out("tail", "--from", since, "--count", 3_002)
        *lines, end = map(json.loads, tail.splitlines())
        stream = self.stream(f"?since={since}")
        events = {one["key"]: one for one in (next_event(stream) for _ in lines)}
        for change, line in zip(delta["changes"], lines, strict=True):
            self.assertLessEqual(change.items(), line.items())
            self.assertLessEqual(change.items(), events[change["key"]].items())
        self.assertEqual(end["cursor"], delta["to"])
        self.assertEqual(self.json("delta", "--since", delta["to"])["changes"], [])

    def test_tail_fetches_only_what_it_has_missed(self):
        self.load("old", 500)
        since = self.cursor()
        self.put("news")
        before = self.counter("delta_changes")
        self.assertIn('"news"', self.out("tail", "--from", since, "--count", 1))
        self.assertEqual(self.counter("delta_changes") - before, 1)

    def test_a_revert_of_many_keys_takes_few_requests(self):
        self.load("k", 400)
        since = self.cursor()
        self.out("state", "rm", "--prefix", "k/")
        self.load("more", 400)
        before = self.counter("transport_frames_in")
        self.out("revert", "--by", "~client", "--since", since.partition("@")[2])
        self.assertLess(self.counter("transport_frames_in") - before, 800 / 2)
        self.assertEqual(sorted(self.out("state", "ls", "--keys-only").split()),
                         sorted(f"k/{n}" for n in range(400)))

    def test_a_repeated_bulk_cancel_gets_its_first_answer(self):
        for n in range(30):
            self.call("/v1/task_add", {"title": "job", "task_id": f"t{n}"})
        first, again = (self.call("/v1/task_cancel_all", {"of": "t*"}, {"Idempotency-Key": "k"})
                        for _ in range(2))
        self.assertEqual(first, again)
        self.assertEqual(len(self.call("/v1/task_list?stage=cancelled")["tasks"]), 30)


if __name__ == "__main__":
    program.main()
