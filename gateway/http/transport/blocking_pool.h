#pragma once

// The threads behind run_blocking(). They start on demand. Each fiber waits for its one job, so the
// connection limit bounds the queue. Thread-safe.

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

class BlockingPool {
 public:
  // The job must not throw. If this throws, the job does not run.
  void add(std::function<void()> job);

 private:
  void work(const std::stop_token& stop);

  Mutex mutex_;
  std::condition_variable_any added_;
  std::deque<std::function<void()>> jobs_ WAGGLE_GUARDED_BY(mutex_);
  std::size_t idle_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::vector<std::jthread> threads_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
