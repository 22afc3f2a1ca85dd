#pragma once

// One thread that runs many fibers, each with one socket. A fiber is unparked when its socket may
// have become readable or writable, and interrupted when the peer closes it. Thread-safe.

#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "gateway/http/transport/blocking_pool.h"
#include "runtime/io/keys/key_file.h"
#include "runtime/io/polling/fiber.h"
#include "runtime/io/polling/wake_fd.h"

namespace waggle::gateway::http {

class FiberLoop {
 public:
  explicit FiberLoop(BlockingPool& pool);
  // REQUIRES: every fiber has ended.
  ~FiberLoop();

  // Runs `body` on a new fiber, then `on_end`, which may close the socket. Neither may throw. If
  // this throws, neither runs.
  void spawn(int socket, std::function<void()> body, std::function<void()> on_end);
  void interrupt_all();

 private:
  class Task;
  using TimePoint = Fiber::Clock::time_point;

  void run(const std::stop_token& stop);
  void wait_for_events();
  [[nodiscard]] int millis_until_due() const;
  void run_ready();
  void finish(Task& task);
  void trim_stacks();

  BlockingPool& pool_;
  const OpenFile epoll_;
  WakeFd wake_;
  std::atomic<bool> interrupt_requested_ = false;

  Mutex mutex_;
  std::list<std::unique_ptr<Task>> spawned_ WAGGLE_GUARDED_BY(mutex_);
  std::vector<Task*> ready_ WAGGLE_GUARDED_BY(mutex_);
  bool sleeping_ WAGGLE_GUARDED_BY(mutex_) = false;

  // Only the loop's thread uses these.
  std::list<std::unique_ptr<Task>> tasks_;
  std::set<std::pair<TimePoint, Task*>> deadlines_;
  TimePoint next_trim_ = TimePoint::max();

  std::jthread thread_;
};

}  // namespace waggle::gateway::http
