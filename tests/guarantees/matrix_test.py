"""The short tier has every choice, and the long tier every possible pair."""

import itertools
import pathlib
import re
import unittest

import matrix


class MatrixTest(unittest.TestCase):
    def test_the_pairwise_set_has_every_pair_that_any_scenario_has(self):
        possible, chosen = matrix.all_scenarios(), matrix.pairwise_scenarios()
        self.assertLessEqual(set(chosen), set(possible))
        for first, second in itertools.combinations(range(len(matrix.DIMENSIONS)), 2):
            self.assertEqual({(one[first], one[second]) for one in chosen},
                             {(one[first], one[second]) for one in possible})

    def test_the_short_set_has_every_choice_and_each_front_end_under_each_fault(self):
        possible, chosen = matrix.all_scenarios(), matrix.short_scenarios()
        for dimension, names in matrix.DIMENSIONS.items():
            self.assertEqual({getattr(one, dimension) for one in chosen}, set(names))
        self.assertEqual({(one.front_end, one.fault) for one in chosen},
                         {(one.front_end, one.fault) for one in possible})

    def test_every_missing_pair_is_named_by_an_exclusion(self):
        chosen = matrix.pairwise_scenarios()
        for first, second in itertools.combinations(matrix.DIMENSIONS, 2):
            pairs = set(itertools.product(matrix.DIMENSIONS[first], matrix.DIMENSIONS[second]))
            pairs -= {(getattr(one, first), getattr(one, second)) for one in chosen}
            for selection, _ in matrix.EXCLUSIONS:
                pairs -= set(itertools.product(selection.get(first, ()), selection.get(second, ())))
            self.assertEqual(pairs, set())

    def test_exclusions_use_known_names(self):
        for selection, reason in matrix.EXCLUSIONS:
            for dimension, names in selection.items():
                self.assertLessEqual(names, set(matrix.DIMENSIONS[dimension]), reason)

    def test_ctest_has_an_entry_for_every_fault(self):
        text = pathlib.Path(__file__).with_name("CMakeLists.txt").read_text()
        listed = re.search(r"foreach\(fault IN ITEMS (.*)\)", text)[1].split()
        self.assertEqual(listed, list(matrix.DIMENSIONS["fault"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
