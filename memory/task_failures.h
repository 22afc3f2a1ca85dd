#pragma once

// The background tasks whose last attempt failed. A task reports each attempt, and its owner
// retries it. The coordinator logs the changes and counts the failing tasks for its health check.
// Thread-safe.

#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "base/status.h"

namespace waggle {

class TaskFailures {
 public:
  using Causes = std::map<std::string, std::string, std::less<>>;  // by task

  [[nodiscard]] static std::string describe(const std::string& task, const std::string& cause) {
    return task + " failed; retrying: " + cause;
  }

  // `task` completes the sentence "... has failed".
  void report(std::string_view task, const Status& attempt) {
    const MutexLock lock(mutex_);
    if (!attempt)
      causes_[std::string(task)] = attempt.error().text;
    else if (const auto found = causes_.find(task); found != causes_.end())
      causes_.erase(found);
  }
  [[nodiscard]] Causes current() const {
    const MutexLock lock(mutex_);
    return causes_;
  }

 private:
  mutable Mutex mutex_;
  Causes causes_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
