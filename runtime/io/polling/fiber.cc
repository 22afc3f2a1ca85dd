#include "runtime/io/polling/fiber.h"

#include <exception>

#include "runtime/io/polling/wake_signal.h"

namespace waggle {

Fiber*& Fiber::current() {
  thread_local Fiber* fiber = nullptr;
  return fiber;
}

void pause_for(std::chrono::milliseconds time) {
  WakeSignal().wait_for(time);
}

void run_blocking(const std::function<void()>& call) {
  Fiber* const fiber = Fiber::current();
  if (fiber == nullptr) {
    call();
    return;
  }
  WakeSignal done;
  std::exception_ptr failure;
  fiber->offload([&] {
    try {
      call();
    } catch (...) {
      failure = std::current_exception();
    }
    done.notify();
  });
  while (!done.wait_for(std::chrono::hours(1))) continue;
  if (failure) std::rethrow_exception(failure);
}

}  // namespace waggle
