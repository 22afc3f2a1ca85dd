"""The store, the snapshot and the agent's directory of each release."""

import json

import program
from examination import DATA, Examination, add_tests


class Stores(Examination):
    def test_the_last_release_has_data(self):
        record = json.loads((DATA.parents[2] / "packaging/last-release.json").read_text())
        for name in ("release-{}.tar.gz", "cluster-{}.sql.gz", "langgraph-{}.wsnap",
                     "typescript-{}.tar.gz"):
            self.assertTrue((DATA / name.format(record["commit"][:8])).exists(), name)


add_tests(Stores, "release-*.tar.gz", "opens_whole_and_its_queued_writes_apply_once")

if __name__ == "__main__":
    program.main()
