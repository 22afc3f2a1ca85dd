#pragma once

// Passes an agent's changes to the watches whose patterns match them.

#include <memory>
#include <vector>

#include <waggle/scoped.h>

#include "base/mutex.h"
#include "protocol/calls/reads.h"
#include "protocol/event.h"

namespace waggle {

class AgentDesk;

class ScopedWatches {
 public:
  explicit ScopedWatches(AgentDesk& desk) : desk_(desk) {}

  // Thread-safe.
  void add(const std::shared_ptr<ScopedWatch::Parts>& watch);
  // Call this on the agent's thread.
  void deliver(const Delivery& delivery);

 private:
  [[nodiscard]] std::vector<std::shared_ptr<ScopedWatch::Parts>> active();
  void notify(ScopedWatch::Parts& watch, const StateChanged& all, bool durable);

  AgentDesk& desk_;
  Mutex mutex_;
  std::vector<std::weak_ptr<ScopedWatch::Parts>> watches_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
