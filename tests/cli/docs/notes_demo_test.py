"""Runs the notes demo on a folder with awkward files."""

import pathlib
import subprocess
import sys

import program

DEMO = pathlib.Path(__file__).resolve().parents[3] / "examples/note_sync/notes_demo.py"
TEXTS = {"empty.txt": b"", "a/same.md": b"\xef\xbb\xbfBOM\r\nCRLF\r\n", "b/same.md": b"no newline",
         "a/deep/grüße *?.txt": "one\u2028line\n\n\n".encode(), ".hidden": b"x\ry\r"}


class NotesDemo(program.Case):
    def demo(self, folder):
        return subprocess.run(
            [sys.executable, "-B", DEMO, "--input", folder, "--output", self.directory / "out"],
            env=program.environment(WAGGLE=program.PROGRAM), capture_output=True, text=True,
            timeout=3 * program.PATIENCE)

    def test_three_devices_export_identical_folders(self):
        source = self.directory / "notes"
        for name, content in {**TEXTS, "image.png": b"\x89PNG\0"}.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_bytes(content)
        (source / "loop").symlink_to(source)
        done = self.demo(source)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("image.png", done.stderr)
        exports = [{path.relative_to(root): path.read_bytes() for path in root.rglob("*")
                    if path.is_file()} for root in (self.directory / "out").iterdir()]
        self.assertEqual(exports, [exports[0]] * 3)
        for content in TEXTS.values():
            self.assertTrue(any(content in text for text in exports[0].values()), content)

    def test_a_missing_folder_is_an_error(self):
        done = self.demo(self.directory / "missing")
        self.assertEqual(done.returncode, 1)
        self.assertIn("missing", done.stderr)
        self.assertNotIn("Traceback", done.stderr)


if __name__ == "__main__":
    program.main()
