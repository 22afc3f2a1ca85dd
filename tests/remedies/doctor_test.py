"""The remedies of `waggle doctor`, and of "Recover a damaged store" in docs/operate/backup.md."""

import struct

import program
from remedy_case import RemedyCase

META_FAMILY = 1
STATE_FAMILY = 2


def masked_crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    crc ^= 0xFFFFFFFF
    return ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF


def next_log_record(log, family, key, value):
    """The record that continues a RocksDB log of less than one block with a write of one row."""
    at = 0
    while at < len(log):
        size, _, sequence, count = struct.unpack_from("<HBQI", log, at + 4)
        at += 7 + size
    batch = (struct.pack("<QIBB", sequence + count, 1, 5, family)
             + bytes([len(key)]) + key + bytes([len(value)]) + value)
    body = b"\1" + batch
    return struct.pack("<IH", masked_crc32c(body), len(batch)) + body


def damage(file):
    content = bytearray(file.read_bytes())
    content[20] ^= 0xFF
    file.write_bytes(content)


class CoordinatorStore(RemedyCase):
    def setUp(self):
        super().setUp()
        self.store = self.directory / "coordinator"
        server = self.serve()
        self.put("plan", "north")
        self.out("snapshot", "save", "backup.wsnap", "--store", self.store)
        self.put("plan", "south")
        self.stop(server)

    def file(self, pattern):
        return max(self.store.glob(f"db/{pattern}"), key=lambda file: file.stat().st_size)

    def append_row(self, family, key, value, cut=0):
        log = self.file("*.log")
        record = next_log_record(log.read_bytes(), family, key, value)
        with log.open("ab") as file:
            file.write(record[:len(record) - cut])

    def finding(self, remedy):
        """The first finding, for a store that the coordinator refuses."""
        self.expect(1, "serve", "--listen", "tcp://127.0.0.1:0", "--data", self.store)
        finding = self.json("doctor", "--store", self.store, code=1)["findings"][0]
        self.assertIn(remedy, finding["remedy"])
        return finding

    def assert_recovers(self, plan, *arguments):
        server = self.serve(*arguments)
        self.assertEqual(self.get("plan"), plan)
        self.put("plan", "east")
        self.stop(server)
        self.assertEqual(self.json("doctor", "--store", self.store)["findings"], [])
        self.serve()
        self.assertEqual(self.get("plan"), "east")

    def assert_a_restore_recovers(self):
        self.store.rename(self.directory / "damaged")
        self.out("snapshot", "restore", "backup.wsnap", "--store", self.store)
        self.assert_recovers("north")

    def test_a_torn_last_record_needs_no_remedy(self):
        self.append_row(STATE_FAMILY, b"key", b"value", cut=3)
        self.assertEqual(self.json("doctor", "--store", self.store)["findings"], [])
        self.assert_recovers("south")

    def test_a_restore_replaces_a_missing_log(self):
        self.file("*.log").unlink()
        self.finding("restore a backup")
        self.assert_a_restore_recovers()

    def test_accepting_a_rollback_replaces_a_missing_head_file(self):
        (self.store / "HEAD").unlink()
        self.assertEqual(self.finding("--accept-rollback")["file"], str(self.store / "HEAD"))
        self.assert_recovers("south", "--accept-rollback")

    def test_a_restore_replaces_a_damaged_table(self):
        table = self.file("*.sst")
        damage(table)
        self.assertEqual(self.finding("restore a backup")["file"], str(table))
        self.assert_a_restore_recovers()

    def test_a_restore_replaces_a_damaged_manifest(self):
        damage(self.file("MANIFEST-*"))
        self.assertIn("MANIFEST", str(self.finding("restore a backup")))
        self.assert_a_restore_recovers()

    def test_a_restore_replaces_a_damaged_row(self):
        self.append_row(STATE_FAMILY, b"\7defaultplan", b"not a record")
        self.assertIn("family 'state'", self.finding("restore a backup")["text"])
        self.assert_a_restore_recovers()

    def test_a_restore_replaces_a_missing_database(self):
        (self.store / "db").rename(self.directory / "lost")
        self.finding("restore a backup")
        self.assert_a_restore_recovers()

    def test_a_newer_format_asks_for_an_upgrade(self):
        """There is no newer program with which to apply this remedy."""
        self.append_row(META_FAMILY, b"format", b"999")
        self.assertIn("has store format 999", self.finding("upgrade Waggle")["text"])


class AgentStore(RemedyCase):
    def test_moving_a_damaged_directory_away_downloads_the_state_again(self):
        self.serve("--memory")
        agent = self.attached_agent("ada", "--data", "ada")
        agent.ask(op="put", key="plan", value="north")
        self.leave(agent)
        store = self.directory / "ada"
        damage(max(store.glob("db/*.log")))
        self.assertIn("move the directory away",
                      self.expect(1, "agent", "run", "--id", "ada", "--data", store).stderr)
        finding = self.json("doctor", "--store", store, code=1)["findings"][0]
        self.assertIn("move the directory away", finding["remedy"])

        store.rename(self.directory / "damaged")
        agent = self.attached_agent("ada", "--data", store)
        self.assertEqual(agent.ask(op="get", key="plan")["value"], "north")
        self.assertEqual(agent.ask(op="put", key="plan", value="south")["code"], "committed")
        self.leave(agent)
        self.assertEqual(self.json("doctor", "--store", store)["findings"], [])


if __name__ == "__main__":
    program.main()
