#pragma once

#include <chrono>
#include <condition_variable>
#include <stop_token>

#include "base/mutex.h"
#include "base/time.h"

namespace waggle::cluster {

// Returns false, without waiting further, once a stop is requested.
inline bool sleep_for(Millis time, const std::stop_token& stop) {
  Mutex mutex;
  MutexLock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, std::chrono::milliseconds(time.count),
                                         [] { return false; });
  return !stop.stop_requested();
}

}  // namespace waggle::cluster
