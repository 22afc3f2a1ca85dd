"""Schedules follow the system's time zone database."""

import struct

import program

SCHEDULE = '[[schedule]]\nname = "s"\ncron = "0 9 15 1 *"\ntime_zone = "{}"\n'


class TimeZones(program.Case):
    def setUp(self):
        super().setUp()
        self.zones = self.directory / "zones"
        (self.zones / "Asia").mkdir(parents=True)
        self.env = program.environment(TZDIR=self.zones)

    def write_zone(self, path):
        """It is five hours ahead of UTC."""
        counts_and_type = struct.pack(">7lBB", 0, 0, 0, 0, 1, 4, 18000, 0, 0)
        block = b"TZif2" + bytes(15) + counts_and_type + b"ABC\0"
        (self.zones / path).write_bytes(block + block + b"\nABC-5\n")

    def listed(self):
        (schedule,) = self.json("schedule", "ls")["schedules"]
        return schedule

    def due(self, zone):
        server = self.serve("--memory", config=SCHEDULE.format(zone), env=self.env)
        schedule = self.listed()
        server.end()
        return schedule["next_run"][11:16], schedule["time_zone_version"]

    def test_the_files_in_tzdir_are_used_with_or_without_a_version(self):
        self.assertEqual(self.due("utc"), ("09:00", "unknown"))
        self.write_zone("Asia/Tokyo")
        self.assertEqual(self.due("Asia/Tokyo"), ("04:00", "unknown"))
        (self.zones / "tzdata.zi").write_text("# version 2020a\n")
        self.assertEqual(self.due("asia/tokyo"), ("04:00", "2020a"))

    def test_a_missing_or_damaged_file_or_one_outside_the_database_is_refused(self):
        (self.zones / "Asia/Tokyo").write_bytes(b"TZif2")
        self.write_zone("../Outside")
        self.serve("--memory", env=self.env)
        for zone in "Asia/Tokyo", "Asia/Seoul", "../Outside", self.directory / "Outside":
            done = self.expect(1, "schedule", "add", "s", "--cron", "@daily", "--time-zone", zone,
                               "--task", "report")
            self.assertIn("install tzdata", done.stderr)
        (self.directory / "hive.toml").write_text(
            '[[schedule]]\nname = "s"\ncron = "CRON_TZ=Asia/Seoul @daily"\n')
        self.assertIn("install tzdata",
                      self.expect(2, "config", "check", "hive.toml", env=self.env).stderr)

    def test_a_stored_schedule_is_suspended_until_its_zone_is_installed(self):
        server = self.serve()
        self.out("schedule", "add", "s", "--cron", "0 9 15 1 *", "--time-zone", "Asia/Tokyo",
                 "--task", "report", "--coordinator", self.endpoint,
                 env=self.env)  # the client needs no zones
        before = self.listed()
        server.end()

        server = self.serve(env=self.env)
        self.assertIn("install tzdata", self.out("schedule", "ls"))
        self.assertIn("suspended or keep skipping: 1 of 1", self.waggle("health").stdout)
        self.assertRegex(self.waggle("why").stdout, "is suspended.*install tzdata")
        self.assertIn("install tzdata", self.expect(1, "schedule", "resume", "s").stderr)
        self.assertEqual([self.listed()[name] for name in ("last_outcome", "next_run", "runs")],
                         ["suspended", None, 0])
        server.end()

        self.serve()
        self.assertEqual(self.listed(), before)


if __name__ == "__main__":
    program.main()
