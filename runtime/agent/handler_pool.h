#pragma once

// Runs the calls of one application handler off the agent's thread.
//
// Calls start in order, one at a time and on one thread, as long as they return promptly. A call
// that has run for kHandlerPatience no longer delays the next one, which then gets another thread.
// So a call that hangs costs only its own answer, until all threads are taken.
//
// Thread-safe.

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>

namespace waggle {

inline constexpr std::chrono::milliseconds kHandlerPatience{500};
// How long a closing runtime waits for running calls before it abandons them. The C++ library waits
// for them itself.
inline constexpr std::chrono::seconds kHandlerGrace{5};

class HandlerPool {
 public:
  using Clock = std::chrono::steady_clock;
  // Passes on the result of a call. It is skipped once the pool has stopped, so unlike the call
  // itself it may use the pool's owner. It may be empty.
  using Completion = std::function<void()>;

  struct Call {
    std::function<Completion(const std::stop_token&)> run;
    std::size_t bytes = 0;  // what it holds while it waits
    // It is not started after this, and waits for earlier calls at most half of its time.
    Clock::time_point deadline = Clock::time_point::max();
  };
  struct Limits {
    std::size_t running = 16;
    std::size_t waiting = 4'096;
    std::size_t waiting_bytes = std::size_t{64} << 20;
  };

  explicit HandlerPool(const Limits& limits);
  // Stops without waiting for the running calls.
  ~HandlerPool();
  HandlerPool(const HandlerPool&) = delete;
  HandlerPool& operator=(const HandlerPool&) = delete;

  // Returns how many of the oldest waiting calls were dropped to make room.
  std::size_t add(Call call);
  // The number of calls that wait or run.
  [[nodiscard]] std::size_t unfinished() const;
  // True if every thread is in a call whose deadline has passed.
  [[nodiscard]] bool exhausted() const;
  // Waits until no call waits or runs, apart from the one that calls this. False after `timeout`.
  bool wait_until_idle(Clock::duration timeout) const;
  // Drops the waiting calls and stops the token of the running ones. No completion runs after it
  // has returned.
  void stop();

 private:
  struct State;
  std::shared_ptr<State> state_;  // shared with the threads, which may outlive the pool
};

}  // namespace waggle
