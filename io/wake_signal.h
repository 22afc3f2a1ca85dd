#pragma once

// A flag that one waiter waits for and any thread sets. Code that runs for an HTTP request must
// wait with this, not with a condition variable or a sleep.

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>

namespace waggle {

class WakeSignal {
 public:
  // Thread-safe. Never blocks.
  void notify() {
    const std::lock_guard lock(mutex_);
    set_ = true;
    changed_.notify_one();
  }

  // Clears the flag. Returns false if it was not set in time.
  bool wait_for(std::chrono::milliseconds timeout) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, timeout, [this] { return set_; });
    return std::exchange(set_, false);
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool set_ = false;
};

}  // namespace waggle
