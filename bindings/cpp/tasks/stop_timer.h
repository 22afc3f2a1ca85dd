#pragma once

// Waiting that follows a std::stop_token.

#include <chrono>
#include <condition_variable>
#include <functional>
#include <stop_token>
#include <thread>
#include <utility>

#include "base/mutex.h"
#include "runtime/io/blocked_signals.h"

namespace waggle {

// Returns false as soon as a stop is requested.
inline bool sleep_unless_stopped(std::chrono::milliseconds time, const std::stop_token& stop) {
  Mutex mutex;
  MutexLock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

// Calls a function some time after a stop was requested, unless it is destroyed first.
class StopTimer {
 public:
  StopTimer(const std::stop_token& stop, std::chrono::milliseconds delay,
            std::function<void()> call)
      : call_(std::move(call)), on_stop_(stop, [this, delay] { start(delay); }) {}

 private:
  void start(std::chrono::milliseconds delay) {
    if (delay.count() == 0) return call_();
    const BlockedSignals blocked;
    thread_ = std::jthread([this, delay](const std::stop_token& destroyed) {
      if (sleep_unless_stopped(delay, destroyed)) call_();
    });
  }

  std::function<void()> call_;
  std::jthread thread_;
  std::stop_callback<std::function<void()>> on_stop_;
};

}  // namespace waggle
