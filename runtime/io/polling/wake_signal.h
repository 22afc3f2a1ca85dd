#pragma once

// A flag that one waiter waits for and any thread sets. A wait parks a fiber
// (runtime/io/polling/fiber.h) and blocks an ordinary thread. Code that runs for an HTTP request
// must wait with this, not with a condition variable or a sleep.

#include <chrono>
#include <condition_variable>

#include "base/mutex.h"

namespace waggle {

class Fiber;

class WakeSignal {
 public:
  // Thread-safe. Never blocks.
  void notify();

  // Clears the flag. Returns false if it was not set in time.
  bool wait_for(std::chrono::milliseconds timeout) { return wait(timeout, false); }
  // Also returns false early if the fiber is interrupted, so that a long wait need not poll for
  // the end of its request.
  bool wait_interruptibly(std::chrono::milliseconds timeout) { return wait(timeout, true); }

 private:
  bool wait(std::chrono::milliseconds timeout, bool interruptible);

  Mutex mutex_;
  std::condition_variable changed_;
  Fiber* parked_ WAGGLE_GUARDED_BY(mutex_) = nullptr;
  bool set_ WAGGLE_GUARDED_BY(mutex_) = false;
};

}  // namespace waggle
