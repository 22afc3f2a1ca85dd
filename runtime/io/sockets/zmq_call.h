#pragma once

// Converts cppzmq's exceptions to values, and retries calls that a signal interrupted.

#include <cerrno>
#include <concepts>

#include <zmq.hpp>

#include "base/check.h"

namespace waggle {

// Returns 0 or the errno of the failure. libzmq reports EINTR even from calls that never block, so
// `call` must be safe to repeat.
[[nodiscard]] int try_zmq(const std::invocable auto& call) {
  while (true) {
    try {
      call();
      return 0;
    } catch (const zmq::error_t& error) {
      if (error.num() != EINTR) return error.num();
    }
  }
}

// For calls that no peer can cause to fail. Aborts on failure.
void check_zmq(const std::invocable auto& call) {
  const int error = try_zmq(call);
  WAGGLE_CHECK(error == 0, zmq_strerror(error));
}

}  // namespace waggle
