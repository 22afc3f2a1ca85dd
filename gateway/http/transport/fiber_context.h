#pragma once

// A function with its own stack, which can be suspended and resumed. The only user of
// Boost.Context. It must stay on one thread, because compiled code may keep the addresses of
// thread-local variables across a suspension.

#include <cstddef>
#include <functional>

#include <boost/context/fiber.hpp>

#include "gateway/namespace.h"

namespace waggle::gateway::http {

class FiberContext {
 public:
  // The body must not throw. Throws std::bad_alloc if no stack can be mapped.
  explicit FiberContext(std::function<void()> body);
  // REQUIRES: the body has finished or never started.
  ~FiberContext();
  FiberContext(const FiberContext&) = delete;
  FiberContext& operator=(const FiberContext&) = delete;

  // Runs the body until it suspends itself or finishes.
  void resume();
  // Only the body calls this.
  void suspend();
  [[nodiscard]] bool finished() const { return finished_; }
  // Gives back the pages that earlier, deeper calls touched. REQUIRES: it is suspended.
  void trim_stack() const;

 private:
  // The layout of __cxa_eh_globals in the Itanium C++ ABI.
  struct ExceptionState {
    void* caught = nullptr;
    unsigned int uncaught = 0;
  };

  boost::context::fiber run(boost::context::fiber resumer) noexcept;
  void swap_exception_state();

  std::function<void()> body_;
  char* mapping_;                // a guard area, then the stack
  char* deepest_ = nullptr;      // the stack frame in which the body is suspended
  boost::context::fiber other_;  // the side that is not running: the body or its resumer
  ExceptionState exceptions_;
  bool finished_ = false;

  // For the sanitizers.
  [[maybe_unused]] const void* resumer_stack_ = nullptr;
  [[maybe_unused]] std::size_t resumer_stack_bytes_ = 0;
  [[maybe_unused]] void* tsan_fiber_ = nullptr;
  [[maybe_unused]] void* tsan_resumer_ = nullptr;
};

}  // namespace waggle::gateway::http
