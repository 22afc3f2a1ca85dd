"""Stores and snapshots are private, and the directories around them keep their modes."""

import os
from pathlib import Path

import program


def readable_by_others(directory: Path) -> list[str]:
    """The files with content that the group or others can reach from inside the directory."""
    found = []
    for path in directory.iterdir():
        if path.stat().st_mode & 0o077:
            found += readable_by_others(path) if path.is_dir() else \
                [path.name] if path.stat().st_size else []
    return found


class PrivateFiles(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.shared = self.directory / "shared"
        self.shared.mkdir()

    def test_directories_that_existed_hold_only_private_files(self) -> None:
        names = ("store", "ada", "backups", "restored")
        for name in names:
            (self.shared / name).mkdir()
        server = self.serve("--data", "shared/store", "--snapshot-dir", "shared/backups")
        server.wait_for_message("saved the snapshot")
        ada = self.attached_agent("ada", "--data", "shared/ada")
        self.assertTrue(ada.ask(op="put", key="key", value="secret")["ok"])
        self.out("state", "rm", "key", "--purge", "--wait")
        with open(self.shared / "saved.part", "w+") as leftover:
            self.out("snapshot", "save", "shared/saved", "--store", "shared/store")
            self.assertEqual(os.fstat(leftover.fileno()).st_size, 0)
        self.out("snapshot", "restore", "shared/saved", "--store", "shared/restored")
        self.assertEqual(readable_by_others(self.shared), [])
        self.assertEqual({(self.shared / name).stat().st_mode & 0o777 for name in names}, {0o755})

    def test_the_store_of_an_earlier_release_becomes_private(self) -> None:
        self.serve("--data", "shared").end()
        (self.shared / "db").chmod(0o755)
        (self.shared / "HEAD").chmod(0o640)
        self.serve("--data", "shared")
        self.assertEqual(readable_by_others(self.shared), [])

    def test_a_db_directory_of_another_program_keeps_its_mode(self) -> None:
        (self.shared / "db").mkdir()
        (self.shared / "db/schema.sql").touch()
        self.expect(1, "serve", "--listen", "tcp://127.0.0.1:0", "--data", "shared")
        self.assertEqual((self.shared / "db").stat().st_mode & 0o777, 0o755)


if __name__ == "__main__":
    program.main()
