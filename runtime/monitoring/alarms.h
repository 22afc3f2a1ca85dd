#pragma once

// Logs a coordinator's shortages and failures, once when each begins and once when it ends. The
// loop's thread calls it about once a second.

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/ids.h"
#include "memory/task_failures.h"
#include "runtime/io/sockets/connection_guard.h"
#include "runtime/server/memory_budget.h"

namespace waggle {

class Coordinator;

class Alarms {
 public:
  using Log = std::function<void(const std::string&)>;

  Alarms() = default;
  // Either may be empty.
  Alarms(Log on_alarm, Log on_over)
      : on_alarm_(std::move(on_alarm)), on_over_(std::move(on_over)) {}

  void raise(const std::string& text) const;
  void clear(const std::string& text) const;

  void watch_memory(const MemoryUse& memory);
  void watch_connections(const ConnectionGuard::Counters& connections);
  void watch_tasks(TaskFailures::Causes now);
  void watch_states(const Coordinator& core, std::uint64_t most);
  void watch_channels(const std::map<SwarmId, std::string>& errors);

 private:
  Log on_alarm_;
  Log on_over_;
  std::set<std::string> raised_;  // and not over
  std::set<SwarmId> without_channel_;
  TaskFailures::Causes failing_tasks_;
  std::uint64_t connections_refused_ = 0;
};

}  // namespace waggle
