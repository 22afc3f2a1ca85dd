#pragma once

// Ends the library's use of RocksDB before exit() destroys RocksDB's static objects. Those are made
// when the first store opens, so they go before the program's global variables, and while the
// threads of any open agent or coordinator still run.
//
// It also turns the exit code 0 into 6 if the process has lost a write or an offer.
//
// Thread-safe.

#include <chrono>
#include <functional>
#include <memory>

#include "memory/forks.h"

namespace waggle {

class ExitHook {
 public:
  using Deadline = std::chrono::steady_clock::time_point;

  // If the process exits after it has opened a store, each `close` is called, the newest first. It
  // may wait for answers until the deadline, which is `patience` after the exit began.
  // `loses_work` is called last of all, if the owner still exists then.
  void set(bool has_store, std::chrono::milliseconds patience, std::function<void(Deadline)> close,
           std::function<bool()> loses_work = {});
  static void note_lost_work();

  // Call it first in the owner's destructor. False means that the owner must leave its parts alone:
  // they were inherited through fork(), or exit() has taken them over.
  [[nodiscard]] bool release();

  struct Entry;

 private:
  ForkCheck fork_;
  std::shared_ptr<Entry> entry_;
};

}  // namespace waggle
