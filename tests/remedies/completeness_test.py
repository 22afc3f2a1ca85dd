"""coverage.toml names a test for each health check and each row of the troubleshooting page."""

import pathlib
import re
import tomllib
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
MANUAL = TESTS.parent / "docs/operate"
COVERAGE = tomllib.loads((TESTS / "remedies/coverage.toml").read_text())


def column(page, *headers):
    """The cells below one of these headers, in all tables of the page."""
    cells = []
    for table in re.findall(r"(?:^\|.*\n)+", (MANUAL / page).read_text(), re.MULTILINE):
        head, _, *rows = [[cell.strip() for cell in re.split(r"(?<!\\)\|", line)]
                          for line in table.splitlines()]
        cells += [row[head.index(header)] for header in headers if header in head for row in rows]
    return cells


class Completeness(unittest.TestCase):
    def test_the_covered_rows_are_those_of_the_manual(self):
        checks = re.findall(r"`(\w+)`", " ".join(column("monitoring.md", "Check")))
        symptoms = column("troubleshooting.md", "Symptom", "Cause")
        covered = {row for tests in COVERAGE.values() for rows in tests.values() for row in rows}
        self.assertEqual({*checks, *symptoms}, covered,
                         "the first set is the manual's, the second that of coverage.toml")

    def test_each_named_test_exists(self):
        def source(file):
            return (TESTS / file).read_text() if (TESTS / file).exists() else ""

        self.assertEqual([f"{file} {name}" for file, tests in COVERAGE.items() for name in tests
                          if f"    def {name}(self" not in source(file)], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
