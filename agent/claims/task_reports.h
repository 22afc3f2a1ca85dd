#pragma once

// A committed report ends the claim on its task. If the claim seems to be lost while a report is in
// flight, only the report's outcome tells whether it was. TaskReports keeps such losses until then.

#include <map>
#include <optional>
#include <string>

#include "base/ids.h"
#include "protocol/writes/mutation.h"

namespace waggle {

// These take a write to a task's key, or its outcome.
[[nodiscard]] bool cancels_task(const Mutation& mutation);
// Any commit to the key ends a claim whose record has the older version `since`.
[[nodiscard]] bool ends_task_claim(const Mutation& mutation, const Outcome& outcome,
                                   FenceToken token, Revision since);
// False for a write that lacks the token or opens the task. If that commits, the claim had already
// ended.
[[nodiscard]] bool is_report_under(const Mutation& mutation, FenceToken token);

class TaskReports {
 public:
  struct Loss {
    FenceToken token;
    int reports = 0;  // in flight
    Revision since;   // the version of the claim's record
    std::string why;
  };

  void defer_loss(const std::string& pattern, Loss loss);
  [[nodiscard]] bool defers_loss(const std::string& pattern, FenceToken token) const;
  // Returns the loss if this outcome confirms it.
  [[nodiscard]] std::optional<Loss> on_outcome(const Mutation& mutation, const Outcome& outcome);
  // Removes and returns the deferred loss of that claim.
  std::optional<Loss> take(const std::string& pattern, FenceToken token);
  void forget(const std::string& pattern) { deferred_.erase(pattern); }

 private:
  std::map<std::string, Loss> deferred_;
};

}  // namespace waggle
