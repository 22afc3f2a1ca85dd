"""Schedules across restarts of the real coordinator."""

import program

SCHEDULE = '[[schedule]]\nname = "totals"\nkeys = ["jobs"]\nevery = "{}"\n'


class ScheduleRestart(program.Case):
    def schedule(self):
        return self.json("schedule", "ls")["schedules"][0]

    def test_the_last_result_survives_a_crash(self):
        coordinator = self.serve(config=SCHEDULE.format("100ms"))
        self.until(lambda: self.schedule()["runs"] > 0, "the first run")
        coordinator.end()

        coordinator = self.serve(config=SCHEDULE.format("1h"))
        before = self.schedule()
        self.assertGreater(before["runs"], 0)
        self.assertEqual(before["last_outcome"], "no_agents")
        coordinator.end()

        self.serve(config=SCHEDULE.format("1h"))
        after = self.schedule()
        for field in ("runs", "last_run", "last_outcome", "text"):
            self.assertEqual(after[field], before[field], field)


if __name__ == "__main__":
    program.main()
