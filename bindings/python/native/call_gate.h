#pragma once

// Lets one Python thread at a time into a native object.
//
// Normally the GIL does that. But some calls wait for the object's own thread, and once that thread
// depends on Python code, they must not hold the GIL meanwhile. A mutex then takes its place.

#include <optional>

#include "base/mutex.h"
#include "bindings/python/native/support.h"

namespace waggle::python {

class CallGate : private ProcessBound {
 public:
  // Make one with the GIL held. Do not touch Python objects while it exists.
  class Pass {
   public:
    explicit Pass(CallGate& gate) {
      if (!gate.uses_mutex_ || gate.inherited()) return;
      released_.emplace();
      lock_.emplace(gate.mutex_);
    }

   private:
    std::optional<WithoutGil> released_;
    std::optional<MutexLock> lock_;  // unlocked before the GIL is taken again
  };

  // Call it with the GIL held and without a Pass.
  void stop_relying_on_gil() { uses_mutex_ = true; }

 private:
  bool uses_mutex_ = false;
  Mutex mutex_;
};

}  // namespace waggle::python
