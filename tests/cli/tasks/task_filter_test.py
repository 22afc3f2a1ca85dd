"""The filters of `task ls` and `task retry`."""

import random

import program


class TaskFilters(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.serve("--memory")
        self.add("c", "Upload A", "--group", "g", "--concurrency", "2", "--body", "x" * 5_000)
        self.add("b", "upload B", "--priority", "1", "--body", "small")
        self.add("a", "train", "--needs", "gpu")
        for name, output in (("c", "Disk full"), ("b", "no route")):
            token = str(self.json("task", "claim", "--of", name)["token"])
            self.out("task", "fail", name, "--token", token, "--no-retry", "--output", output)

    def add(self, name: str, *words: str) -> None:
        self.out("task", "add", *words, "--id", name)

    def listed(self, *flags: str) -> list[str]:
        return [line.split()[0] for line in self.out("task", "ls", *flags).splitlines()[1:]]

    def test_a_limit_gives_the_start_of_the_whole_list(self) -> None:
        dice, ada = random.Random(1), self.attached_agent("ada")
        ada.send(*[{"op": "task_add", "title": "x" * 200, "task_id": f"t{n}", "id": n,
                    "priority": dice.randint(-2, 2)} for n in range(1_500)])
        ada.wait_for("settled", id=1_499)
        self.out("task", "change", "t700", "--priority", "3")
        whole = self.listed()
        self.assertEqual((len(whole), whole[0]), (1_503, "t700"))
        for limit in (1, 10, 1_400):
            self.assertEqual(self.listed("--limit", str(limit)), whole[:limit])
        ada.end()
        frames = self.counter("transport_frames_in")
        self.assertEqual(len(self.out("task", "cancel", "--all", "--of", "t*").split()), 1_500)
        self.assertLess(self.counter("transport_frames_in") - frames, 1_500 / 3)
        self.assertEqual(self.listed(), ["b", "c", "a"])

    def test_each_filter_selects_its_tasks(self) -> None:
        self.add("d", "other")
        self.out("task", "cancel", "d")
        for flags, names in {
                "": "bca", "--all": "bcad", "--order oldest": "cba", "--limit 1": "b",
                "--order newest --limit 2": "ab", "--stage ready,cancelled": "ad",
                "--stage open": "a", "--stage ended": "d", "--title UPLOAD": "bc",
                "--why disk": "c", "--group g": "c", "--needs gpu": "a", "--of b*": "b",
                "--by ada": "", "--by ~client --title train": "a"}.items():
            self.assertEqual(self.listed(*flags.split()), list(names), flags)
        self.assertIn("no task matches", self.expect(0, "task", "ls", "--title", "z").stderr)
        self.assertIn("dead", self.expect(2, "task", "ls", "--stage", "failed").stderr)

    def test_json_has_whole_tasks_unless_bodies_are_declined(self) -> None:
        self.out("task", "claim", "--can", "gpu")
        self.assertEqual(self.json("task", "ls")["tasks"],
                         [self.json("task", "show", name) for name in "bca"])
        self.assertNotRegex(self.out("task", "ls", "--json", "--no-bodies"), "body|output")

    def test_a_listing_spans_several_answers_in_both_directions(self) -> None:
        ada = self.attached_agent("ada")
        names = [f"t{number}" for number in range(450)]
        ada.send(*[{"op": "task_add", "title": "t", "task_id": name, "id": name} for name in names])
        ada.wait_for("settled", id=names[-1])
        self.assertEqual(self.listed("--by", "ada"), names)
        self.assertEqual(self.listed("--by", "ada", "--order", "newest"), names[::-1])

    def test_retry_takes_a_task_or_filters(self) -> None:
        for words in ((), ("b", "--all"), ("b", "--title", "B"), ("--stage", "ready")):
            self.expect(2, "task", "retry", *words)
        self.assertEqual(self.out("task", "retry", "--why", "disk").split(), ["c"])
        self.assertEqual(self.listed("--stage", "dead"), ["b"])
        self.assertEqual(self.json("task", "retry", "--all"), {"retried": ["b"]})
        self.assertIn("no dead task", self.expect(0, "task", "retry", "--all").stderr)

    def test_a_repeated_add_says_that_the_task_exists(self) -> None:
        refusal = self.expect(4, "task", "add", "train", "--id", "a").stderr
        self.assertIn("task 'a' already exists", refusal)
        self.assertNotIn("state", refusal)


if __name__ == "__main__":
    program.main()
