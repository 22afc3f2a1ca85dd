#pragma once

// Blocking code can run on a fiber: a stack that shares its thread with many others and gives the
// thread up while it waits. The HTTP server runs each connection on one.
//
// Code that may run on a fiber waits only with WakeSignal, pause_for() and run_blocking(). It holds
// no mutex and relies on no thread-local value across a wait.

#include <chrono>
#include <functional>

namespace waggle {

class Fiber {
 public:
  using Clock = std::chrono::steady_clock;

  // Null on an ordinary thread. Only a scheduler assigns it.
  [[nodiscard]] static Fiber*& current();

  // Lets other fibers run until unpark() or the deadline. May return early. Only the fiber itself
  // calls this.
  virtual void park(Clock::time_point deadline) = 0;
  // Ends the current park(), or else the next one. Thread-safe.
  virtual void unpark() = 0;
  // Returns true once after each interrupt: the client has left, the permissions have changed or
  // the server stops. An interrupt also unparks.
  [[nodiscard]] virtual bool take_interrupt() = 0;
  // Runs the job on a thread that may block. Returns at once.
  virtual void offload(std::function<void()> job) = 0;

 protected:
  ~Fiber() = default;
};

// Sleeps. On a fiber, other fibers run meanwhile.
void pause_for(std::chrono::milliseconds time);

// Calls a function that may block its thread, and passes on its exception. A fiber waits while one
// of a few pool threads makes the call.
void run_blocking(const std::function<void()>& call);

}  // namespace waggle
