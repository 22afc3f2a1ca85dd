// The main function of every Boost.Test executable; see waggle_test() in CMakeLists.txt.
// `EXECUTABLE -- foo_test.cc...` runs only the tests of those source files.

#include <cstdlib>
#include <set>
#include <string_view>
#include <vector>

#include <boost/test/tree/traverse.hpp>
#include <boost/test/tree/visitor.hpp>
#include <boost/test/unit_test.hpp>

#include "tests/tier.h"

namespace {

namespace unit_test = boost::unit_test;

// Collects the top-level suites and cases that are defined outside `files`.
struct OtherFiles : unit_test::test_tree_visitor {
  using test_tree_visitor::visit;
  bool visit(const unit_test::test_unit& unit) override {
    if (unit.p_id == unit_test::framework::master_test_suite().p_id) return true;
    const std::string_view path(unit.p_file_name.begin(), unit.p_file_name.size());
    if (!files.contains(path.substr(path.rfind('/') + 1))) units.push_back(unit.p_id);
    return false;
  }

  std::set<std::string_view> files;
  std::vector<unit_test::test_unit_id> units;
};

bool select_tests() {
  auto& master = unit_test::framework::master_test_suite();
  master.p_name.value = "waggle";
  if (master.argc < 2) return true;
  OtherFiles others;
  others.files.insert(master.argv + 1, master.argv + master.argc);
  unit_test::traverse_test_tree(master, others, /*ignore_status=*/true);
  for (const unit_test::test_unit_id unit : others.units) master.remove(unit);
  return true;
}

}  // namespace

int main(int argc, char** argv) {
  if (!waggle::tier::is_long()) setenv("BOOST_TEST_RUN_FILTERS", "!@long", /*replace=*/0);
  return unit_test::unit_test_main(select_tests, argc, argv);
}
