"""Categories that are no longer used make room for new ones."""

import itertools

import program

LIMIT = 64


class Categories(program.Case):
    ids = itertools.count()

    def setUp(self):
        super().setUp()
        self.serve(heartbeat=program.LONG_HEARTBEAT)
        self.host = self.attached_agent("host")

    def ask(self, verb, category, **fields):
        return self.host.ask(id=next(self.ids), op="realtime_" + verb, category=category, **fields)

    def play(self, category):
        answer = self.ask("set", category, key="player", value=0)
        self.assertEqual(answer["code"], "committed", category)
        self.assertEqual(self.ask("remove", category, key="player")["code"], "committed")
        return answer["version"]

    def test_empty_categories_make_room_and_others_stay(self):
        self.ask("set", "lobby", key="host", value="ada")
        self.ask("watch", "watched")
        for match in range(3 * LIMIT):
            self.play(f"match{match}")
        lobby, = self.ask("snapshot", "lobby")["entities"]
        self.assertEqual(lobby["value"], "ada")
        self.assertEqual(self.ask("set", "watched", key="k", value=1)["version"], 1)

    def test_a_category_that_is_opened_again_repeats_no_version(self):
        first = self.play("final")
        for match in range(LIMIT):
            self.play(f"match{match}")
        self.assertGreater(self.play("final"), first + 1)


if __name__ == "__main__":
    program.main()
