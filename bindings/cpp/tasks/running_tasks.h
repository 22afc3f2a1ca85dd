#pragma once

// The tasks that TaskBoard::run_next() is working on, so that the agent can stop their work.
// Thread-safe.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include <waggle/tasks.h>

#include "base/mutex.h"

namespace waggle {

// The steps of one attempt that are running or have returned a result.
class UsedSteps {
 public:
  // Returns false if the name is in use.
  [[nodiscard]] bool enter(const std::string& name) {
    const MutexLock lock(mutex_);
    return names_.insert(name).second;
  }
  void forget(const std::string& name) {
    const MutexLock lock(mutex_);
    names_.erase(name);
  }

 private:
  Mutex mutex_;
  std::set<std::string> names_ WAGGLE_GUARDED_BY(mutex_);
};

class RunningTasks {
 public:
  struct State {
    std::string id;
    std::stop_source stop{};
    std::optional<TaskOutcome> ended{};     // why the claim ended before the work did
    std::optional<TaskOutcome> reported{};  // by the work itself
    bool superseded = false;                // this agent has claimed the task again
  };

  using Warn = std::function<void(const std::string&)>;
  explicit RunningTasks(Warn warn) : warn_(std::move(warn)) {}

  [[nodiscard]] std::stop_source add(const std::string& id, std::uint64_t token);
  [[nodiscard]] State state(std::uint64_t token) const;
  // No stop is possible if run_next() does not work on that attempt.
  [[nodiscard]] std::stop_token stop_token(std::uint64_t token) const;
  void remove(std::uint64_t token);

  void note_report(std::string_view id, TaskOutcome outcome);
  // `text` is that of the ClaimLost. Returns true if it stopped the work on a task.
  bool note_loss(std::uint64_t token, std::string_view text);
  void warn(const std::string& text) const { warn_(text); }

 private:
  const Warn warn_;
  mutable Mutex mutex_;
  std::map<std::uint64_t, State> by_token_ WAGGLE_GUARDED_BY(mutex_);
  // A loss can arrive before the thread that got the grant has added it.
  std::deque<std::pair<std::uint64_t, TaskOutcome>> recent_losses_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
