"""The same call does the same in Python, TypeScript and C++, whatever the agent's permissions."""

import functools
import importlib.util
import sys
from dataclasses import replace

import program

if importlib.util.find_spec("waggle") is None:
    print("skipped: the Python package is not built")
    sys.exit()

from parity.compare import check_same, fails_with
from parity.sides import ACCESS, Testbed, run_in_cpp, run_in_python, run_in_typescript
from parity.table import TOPICS, boss

NOT_COMPARED = {
    "Neither package has a method for them.": "watch unwatch leave",
    "They describe or change the replica, which only Python has.":
        "delta status subscribe subscriptions unsubscribe",
    "They show sessions, timings or other swarms.":
        "agent_list agent_page agent_show coordinator_status health round_list round_show "
        "swarm_summary why",
    "It ends the agent.": "swarm_delete",
}
# A member is between an admin and a worker, and an auditor is a reader of all keys.
COMPARED = [name for name in ACCESS if program.LONG_TIER or name not in ("member", "auditor")]
# C++ has the same core as Python.
COMPARED_IN_CPP = program.by_tier(["admin"], ["admin", "observer", "prefix"])


class ParityTest(program.Case):
    def test_every_operation_is_compared_or_has_a_reason(self):
        rows = [row["name"] for row in self.json("reference", "operations")["operations"]]
        compared = {row.op for topic in TOPICS.values() for row in topic.rows("admin")
                    if row.op and not row.by_boss}
        self.assertCountEqual([*compared, *" ".join(NOT_COMPARED.values()).split()], rows)

    def compare(self, topic):
        testbed = Testbed(self)
        for name in COMPARED:
            if rows := list(topic.rows(name)):
                self.compare_as(testbed, name, topic, [*rows, boss("list")])
            if rows and name in COMPARED_IN_CPP:
                self.compare_cpp(testbed, name, topic, [*rows, boss("list")])

    def compare_cpp(self, testbed, name, topic, rows):
        """C++ has a replica too, but neither the helpers nor the handlers of the other rows."""
        rows = [replace(row, only_typescript_fails="") for row in rows
                if row.op not in ("", "stop_waiting")]  # it has stop tokens instead
        expected = run_in_python(testbed, name, replace(topic, python_options={}), rows)
        for row, python, cpp in zip(rows, expected, run_in_cpp(testbed, name, rows)):
            with self.subTest(agent=name, language="C++", call=row.typescript[:200]):
                check_same(self, topic, row, python, cpp)

    def compare_as(self, testbed, name, topic, rows):
        expected = run_in_python(testbed, name, topic, rows)
        for rejoins in (False, True) if name == "admin" else (False,):
            outcomes = run_in_typescript(testbed, name, topic, rows, rejoins)
            for row, python, typescript in zip(rows, expected, outcomes):
                if rejoins and row.op == "presence_trail":
                    continue  # it shows that the entity was absent between the memberships
                with self.subTest(agent=name, rejoins=rejoins, call=row.typescript[:200]):
                    check_same(self, topic, row, python, typescript)
                    if name == "admin":
                        self.assertTrue(fails_with(python, row.fails), python)


for title, one in TOPICS.items():
    setattr(ParityTest, f"test_the_calls_for_{title}_have_the_same_outcomes",
            functools.partialmethod(ParityTest.compare, one))

if __name__ == "__main__":
    program.main()
