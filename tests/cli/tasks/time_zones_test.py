"""Which time zone database the program uses."""

import struct

import program

SCHEDULE = '[[schedule]]\nname = "s"\ncron = "0 9 15 1 *"\ntime_zone = "{}"\n'


class TimeZones(program.Case):
    def setUp(self):
        super().setUp()
        self.zones = self.directory / "zones"
        (self.zones / "Asia").mkdir(parents=True)
        self.env = program.environment(TZDIR=self.zones)
        self.built_in = self.json("version", env=self.env)["time_zone_version"]

    def write_database(self, version):
        """In it, Tokyo is five hours ahead of UTC."""
        counts_and_type = struct.pack(">7lBB", 0, 0, 0, 0, 1, 4, 18000, 0, 0)
        block = b"TZif2" + bytes(15) + counts_and_type + b"ABC\0"
        (self.zones / "Asia/Tokyo").write_bytes(block + block + b"\nABC-5\n")
        (self.zones / "tzdata.zi").write_text(f"# version {version}\nL Asia/Tokyo Japan\n")

    def due(self, zone):
        server = self.serve("--memory", config=SCHEDULE.format(zone), env=self.env)
        (schedule,) = self.json("schedule", "ls")["schedules"]
        server.end()
        return schedule["next_run"][11:16], schedule["time_zone_version"]

    def test_the_systems_database_is_used_unless_the_built_in_one_is_newer(self):
        self.assertRegex(self.built_in, r"^20\d\d[a-z]")
        for version, expected in ("2999a", "04:00"), (self.built_in, "04:00"), ("2020a", "00:00"):
            self.write_database(version)
            self.assertEqual(self.due("asia/tokyo"), (expected, max(version, self.built_in)))

    def test_an_alias_without_a_file_follows_its_target(self):
        self.write_database("2999a")
        self.assertEqual(self.due("Japan"), ("04:00", "2999a"))

    def test_a_missing_or_damaged_file_leaves_the_built_in_rules(self):
        self.write_database("2999a")
        (self.zones / "Asia/Tokyo").write_bytes(b"TZif2")
        for zone in "Asia/Tokyo", "Asia/Seoul":
            self.assertEqual(self.due(zone), ("00:00", self.built_in))


if __name__ == "__main__":
    program.main()
