"""Each workload notices a bug that is planted in its driver."""

import planted_bugs as bugs
import program
from matrix import Scenario
from runner import NoProgress, run_scenario
from workloads import WORKLOADS
from workloads.workload import Violation

# The workload, the bug, and the message that must report it.
CASES = [
    ("locked_counter", bugs.ReadsLag(), "does not reflect"),
    ("task_pipeline", bugs.reads_find_nothing, "its input"),
    ("full_queue", bugs.reports_lose_their_writes, "its input"),
    ("conditional_puts", bugs.writes_use_the_newest_version, "were lost"),
    ("conditional_puts", bugs.conditional_puts_conflict, "after a conflict"),
    ("merged_puts", bugs.writes_use_the_newest_version, "were lost"),
    ("merged_puts", bugs.a_commit_is_reported_as_refused, "were refused"),
    ("transfers", bugs.groups_are_torn, "add up to"),
    ("write_skew", bugs.dependencies_are_ignored, "both posts"),
    ("own_writes", bugs.writes_are_dropped, "its own write"),
    ("offline_restart", bugs.reads_find_nothing, "its own write"),
    ("round_then_read", bugs.reads_find_nothing, "after a round"),
    ("call_order", bugs.reordered("put"), "pipelined puts"),
    ("call_order", bugs.reordered("claim_renew"), "pipelined checkpoints"),
    ("call_order", bugs.reordered("claim_release"), "overtook"),
    ("next_task", bugs.claims_overtake_reports, "overtook"),
    ("short_tasks", bugs.reports_lose_their_writes, "were lost"),
    ("mailbox", bugs.acknowledgements_are_dropped, "came again"),
    ("one_holder", bugs.callers_are_confused, "both hold"),
    ("private_zone", bugs.trails_ignore_rules, "private zone"),
    ("private_zone", bugs.predictions_are_unmarked, "from real data"),
]
# Some bugs show only when two steps overlap, which is likely but not certain in one run.
RUNS = 5


class PlantedBugsTest(program.Case):
    def run_with(self, workload, bug, **options):
        case = program.Case()
        case.setUp()
        try:
            run_scenario(case, Scenario(workload, "json_lines", "full", "none"), bug, **options)
        finally:
            case.doCleanups()

    def test_every_workload_has_a_planted_bug(self):
        self.assertEqual({workload for workload, _, _ in CASES}, set(WORKLOADS))

    @program.long_tier
    def test_every_planted_bug_is_found(self):
        for workload, bug, message in CASES:
            with self.subTest(workload, message=message):
                with self.assertRaisesRegex(Violation, message):
                    for _ in range(RUNS):
                        self.run_with(workload, bug)

    def test_a_run_without_progress_fails(self):
        with self.assertRaises(NoProgress):
            self.run_with("locked_counter", bugs.calls_time_out, patience=0.2)


if __name__ == "__main__":
    program.main()
