#include "runtime/server/memory_budget.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include <boost/test/unit_test.hpp>

namespace waggle::memory_budget_test {
namespace {

std::uint64_t limit_with(const std::map<std::string, std::string>& files) {
  std::string root = std::filesystem::temp_directory_path() / "waggle-cgroup-XXXXXX";
  BOOST_REQUIRE(mkdtemp(root.data()) != nullptr);
  for (const auto& [name, text] : files) {
    std::filesystem::create_directories(std::filesystem::path(root + name).parent_path());
    std::ofstream(root + name) << text;
  }
  const std::uint64_t limit = memory_limit(root);
  std::filesystem::remove_all(root);
  return limit;
}

}  // namespace

BOOST_AUTO_TEST_SUITE(memory_budget)

BOOST_AUTO_TEST_CASE(the_limit_is_the_lowest_of_the_group_and_its_ancestors) {
  BOOST_TEST(limit_with({{"/proc/self/cgroup", "0::/a.slice/b.service\n"},
                         {"/sys/fs/cgroup/a.slice/memory.max", "2000\n"},
                         {"/sys/fs/cgroup/a.slice/b.service/memory.max", "max\n"},
                         {"/sys/fs/cgroup/other/memory.max", "1000\n"}}) == 2000U);
}

BOOST_AUTO_TEST_CASE(a_container_finds_its_limit_at_the_root_in_both_versions) {
  BOOST_TEST(limit_with({{"/proc/self/cgroup", "0::/\n"}, {"/sys/fs/cgroup/memory.max", "3000"}}) ==
             3000U);
  BOOST_TEST(limit_with({{"/proc/self/cgroup", "5:cpu:/x\n4:memory:/docker/1\n0::/\n"},
                         {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "4000\n"}}) == 4000U);
}

BOOST_AUTO_TEST_CASE(without_a_readable_group_the_limit_is_the_machine) {
  for (const char* line : {"", "0::", "0::relative", "0::/../..", "0:://", ":memory:", "\xff\n\n"})
    BOOST_TEST(limit_with({{"/proc/self/cgroup", line}}) == limit_with({}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::memory_budget_test
