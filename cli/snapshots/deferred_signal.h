#pragma once

#include <stop_token>
#include <thread>

#include "cli/process/signals.h"

namespace waggle::cli {

// Lets a command delete its temporary files before TERM, INT or HUP ends the process. The signal
// requests a stop, and takes effect when this is destroyed, or after a few seconds.
// Construct it before any thread.
class DeferredSignal {
 public:
  DeferredSignal();

  [[nodiscard]] std::stop_token token() const { return received_.get_token(); }

 private:
  void watch(const std::stop_token& finished);

  Signals signals_;
  std::stop_source received_;
  std::jthread watcher_;
};

}  // namespace waggle::cli
