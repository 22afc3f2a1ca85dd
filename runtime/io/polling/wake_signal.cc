#include "runtime/io/polling/wake_signal.h"

#include <utility>

#include "runtime/io/polling/fiber.h"

namespace waggle {

void WakeSignal::notify() {
  // The lock is held to the end, because the waiter may destroy this object once it sees the flag.
  const MutexLock lock(mutex_);
  if (std::exchange(set_, true)) return;
  if (parked_ != nullptr) parked_->unpark();
  changed_.notify_one();
}

bool WakeSignal::wait(std::chrono::milliseconds timeout, bool interruptible) {
  Fiber* const fiber = Fiber::current();
  const auto deadline = Fiber::Clock::now() + timeout;
  MutexLock lock(mutex_);
  while (!set_ && Fiber::Clock::now() < deadline) {
    if (fiber == nullptr) {
      changed_.wait_until(lock, deadline);
      continue;
    }
    if (interruptible && fiber->take_interrupt()) break;
    parked_ = fiber;
    lock.unlock();
    fiber->park(deadline);
    lock.lock();
    parked_ = nullptr;
  }
  return std::exchange(set_, false);
}

}  // namespace waggle
