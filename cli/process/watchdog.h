#pragma once

// A separate process that stops a command when this process no longer can, because it was killed
// or is suspended past a deadline. It sends SIGTERM, then SIGKILL after kStopGrace.

#include <chrono>

#include <sys/types.h>

#include "cli/process/process_tree.h"

namespace waggle::cli {

inline constexpr std::chrono::seconds kStopGrace{5};

class Watchdog {
 public:
  using Deadline = std::chrono::steady_clock::time_point;

  // Prints a warning if the watchdog cannot start.
  Watchdog(ProcessTree& target, Deadline deadline);
  // Dismisses the watchdog and leaves the target alone.
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  void set_deadline(Deadline deadline) const;
  // True once the watchdog has begun to stop the target.
  [[nodiscard]] bool fired() const;

 private:
  int socket_ = -1;
  pid_t process_ = -1;
};

}  // namespace waggle::cli
