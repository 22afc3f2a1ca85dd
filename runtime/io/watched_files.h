#pragma once

// Tells when files that are loaded together must be loaded again. It polls, because inotify sees
// neither a network file system nor a replaced link further up the path. One thread owns it.

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"

namespace waggle {

class WatchedFiles {
 public:
  static constexpr Millis kPollInterval{250};

  // Construct it before the files are first read, so that no change is missed.
  explicit WatchedFiles(std::vector<std::string> paths);

  // Call it every kPollInterval. True once a change has been left alone for one interval, so that a
  // file is not read half written, but after a second at most. A failed load is also retried.
  [[nodiscard]] bool poll();
  // Calls `read`, and returns its result.
  Status load(const std::function<Status()>& read);
  // True if the last load failed. Thread-safe.
  [[nodiscard]] bool failing() const { return failing_; }

 private:
  using Versions = std::vector<std::array<std::int64_t, 4>>;  // inode, size and time of change
  [[nodiscard]] Versions versions() const;

  std::vector<std::string> paths_;
  Versions loaded_ = versions();
  Versions polled_ = loaded_;
  int polls_unsettled_ = 0;
  int polls_failing_ = 0;
  std::atomic<bool> failing_ = false;
};

}  // namespace waggle
