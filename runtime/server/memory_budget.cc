#include "runtime/server/memory_budget.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include <unistd.h>

#include "base/allocator.h"

namespace waggle {
namespace {

// The rest of the limit is for deletions, snapshots and queues.
constexpr std::uint64_t kBudgetPercent = 75;

std::uint64_t resident_bytes() {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident;
  return resident * sysconf(_SC_PAGESIZE);
}

}  // namespace

std::uint64_t memory_limit(const std::string& root) {
  std::uint64_t lowest = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
  // A container sees its own group as the root, whatever the path says.
  const auto read_up = [&](const char* mount, std::filesystem::path group, const char* file) {
    for (;; group = group.parent_path()) {
      if (std::uint64_t limit = 0; std::ifstream(root + mount + (group / file).string()) >> limit)
        lowest = std::min(lowest, limit);
      if (!group.has_relative_path()) return;
    }
  };
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (line.starts_with("0::")) read_up("/sys/fs/cgroup", line.substr(3), "memory.max");
    if (const std::size_t at = line.find(":memory:"); at != std::string::npos)
      read_up("/sys/fs/cgroup/memory", line.substr(at + 8), "memory.limit_in_bytes");
  }
  return lowest;
}

MemoryUse measure_memory(std::uint64_t budget) {
  release_unused_memory();
  MemoryUse use{.resident = resident_bytes(), .limit = memory_limit()};
  use.budget = budget != 0 ? std::min(budget, use.limit) : use.limit / 100 * kBudgetPercent;
  use.used = use.resident;
  if (use.resident < use.budget - use.budget / 5) return use;
  // Scattered deletions free no whole pages. What they free may not suit the next values, so only a
  // part of it counts.
  const std::uint64_t reusable = std::min(release_all_unused_memory(), use.budget / 6);
  use.resident = resident_bytes();
  use.used = use.resident - std::min(reusable, use.resident);
  return use;
}

}  // namespace waggle
