#pragma once

// Measures the process's memory against its budget.

#include <cstdint>
#include <string>

namespace waggle {

struct MemoryUse {
  std::uint64_t resident = 0;
  std::uint64_t used = 0;  // near the budget, without most of the memory that is free for reuse
  std::uint64_t limit = 0;
  std::uint64_t budget = 0;
};

// The lowest limit of the process's cgroup and its ancestors, or the machine's memory. `root` is
// where /proc and /sys are.
[[nodiscard]] std::uint64_t memory_limit(const std::string& root = {});
// A budget of 0 stands for a share of the limit. Also returns freed memory to the system.
[[nodiscard]] MemoryUse measure_memory(std::uint64_t budget);

}  // namespace waggle
