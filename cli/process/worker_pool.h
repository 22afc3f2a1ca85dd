#pragma once
// Runs the workers of `waggle task run` as processes, and holds what they share.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>

namespace waggle::cli {

inline constexpr std::size_t kWorkersMax = 256;

struct WorkerTally {
  std::atomic<std::uint64_t> reserved{0};  // tasks that workers have taken or are asking for
  std::atomic<bool> worked{false};         // any of them got a task
  std::atomic<bool> held_back{false};      // the last one to get no task was told so
  std::array<std::atomic<bool>, kWorkersMax> busy{};  // it has not run out of tasks
};

// Calls `work` with each index below `count`, and returns the highest exit code, which is a failure
// if tasks are left held back. Several workers get a process each, to which signals are passed on.
// REQUIRES: this process has only one thread.
[[nodiscard]] int run_workers(std::size_t count,
                              const std::function<int(std::size_t, WorkerTally&)>& work);

}  // namespace waggle::cli
