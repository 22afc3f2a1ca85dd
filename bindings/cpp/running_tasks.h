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

class RunningTasks {
 public:
  struct State {
    std::string id;
    std::stop_source stop{};
    std::optional<TaskOutcome> ended{};     // why the claim ended before the work did
    std::optional<TaskOutcome> reported{};  // by the work itself
    bool superseded = false;                // this agent has claimed the task again
    std::set<std::string> steps{};          // that are running or have returned a result
  };

  using Warn = std::function<void(const std::string&)>;
  explicit RunningTasks(Warn warn) : warn_(std::move(warn)) {}

  [[nodiscard]] std::stop_source add(const std::string& id, std::uint64_t token);
  [[nodiscard]] State state(std::uint64_t token) const;
  // No stop is possible if run_next() does not work on that attempt.
  [[nodiscard]] std::stop_token stop_token(std::uint64_t token) const;
  void remove(std::uint64_t token);

  // Returns false if the work that run_next() runs under that token has used the name already.
  [[nodiscard]] bool enter_step(std::uint64_t token, const std::string& name);
  void forget_step(std::uint64_t token, const std::string& name);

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
