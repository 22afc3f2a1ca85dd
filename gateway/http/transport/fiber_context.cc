#include "gateway/http/transport/fiber_context.h"

#include <cstring>
#include <memory>
#include <new>
#include <utility>

#include <cxxabi.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/sanitizers.h"

// Boost.Context also switches stacks where the sanitizers cannot be told. This file is therefore
// compiled without instrumentation, and announces only the switches to and from the body.

namespace waggle::gateway::http {
namespace {

// Address space; only touched pages use memory.
constexpr std::size_t kStackBytes = 1 << 20;
constexpr std::size_t kGuardBytes = 128 << 10;

char* map_stack() {
  void* const mapping = mmap(nullptr, kGuardBytes + kStackBytes, PROT_NONE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (mapping == MAP_FAILED) throw std::bad_alloc();
  char* const start = static_cast<char*>(mapping);
  if (mprotect(start + kGuardBytes, kStackBytes, PROT_READ | PROT_WRITE) == 0) return start;
  munmap(mapping, kGuardBytes + kStackBytes);
  throw std::bad_alloc();
}

// A stack allocator for Boost.Context that lends it a stack.
struct LentStack {
  char* top;

  [[nodiscard]] boost::context::stack_context allocate() const {
    return {.size = kStackBytes, .sp = top};
  }
  static void deallocate(boost::context::stack_context& /*stack*/) {}
};

}  // namespace

FiberContext::FiberContext(std::function<void()> body)
    : body_(std::move(body)), mapping_(map_stack()) {
  WAGGLE_IF_TSAN(tsan_fiber_ = __tsan_create_fiber(0));
}

FiberContext::~FiberContext() {
  WAGGLE_IF_TSAN(__tsan_destroy_fiber(tsan_fiber_));
  WAGGLE_IF_ASAN(__asan_unpoison_memory_region(mapping_ + kGuardBytes, kStackBytes));
  munmap(mapping_, kGuardBytes + kStackBytes);
}

void FiberContext::resume() {
  // Not in the constructor: destroying a fiber that has not started throws on its stack.
  if (!other_)
    other_ = {std::allocator_arg, LentStack{mapping_ + kGuardBytes + kStackBytes},
              [this](boost::context::fiber&& resumer) { return run(std::move(resumer)); }};
  [[maybe_unused]] void* fake_stack = nullptr;
  swap_exception_state();
  WAGGLE_IF_ASAN(__sanitizer_start_switch_fiber(&fake_stack, mapping_ + kGuardBytes, kStackBytes));
  WAGGLE_IF_TSAN(tsan_resumer_ = __tsan_get_current_fiber());
  WAGGLE_IF_TSAN(__tsan_switch_to_fiber(tsan_fiber_, 0));
  other_ = std::move(other_).resume();
  WAGGLE_IF_ASAN(__sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr));
  swap_exception_state();
}

void FiberContext::suspend() {
  [[maybe_unused]] void* fake_stack = nullptr;
  deepest_ = static_cast<char*>(__builtin_frame_address(0));
  WAGGLE_IF_ASAN(__sanitizer_start_switch_fiber(&fake_stack, resumer_stack_, resumer_stack_bytes_));
  WAGGLE_IF_TSAN(__tsan_switch_to_fiber(tsan_resumer_, 0));
  other_ = std::move(other_).resume();
  WAGGLE_IF_ASAN(
      __sanitizer_finish_switch_fiber(fake_stack, &resumer_stack_, &resumer_stack_bytes_));
}

boost::context::fiber FiberContext::run(boost::context::fiber resumer) noexcept {
  WAGGLE_IF_ASAN(__sanitizer_finish_switch_fiber(nullptr, &resumer_stack_, &resumer_stack_bytes_));
  other_ = std::move(resumer);
  body_();
  finished_ = true;
  WAGGLE_IF_ASAN(__sanitizer_start_switch_fiber(nullptr, resumer_stack_, resumer_stack_bytes_));
  WAGGLE_IF_TSAN(__tsan_switch_to_fiber(tsan_resumer_, 0));
  return std::move(other_);
}

// The runtime keeps the exceptions being handled in a list per thread. A body that suspends in a
// catch block or during unwinding needs a list of its own.
void FiberContext::swap_exception_state() {
  void* const of_thread = abi::__cxa_get_globals();
  const ExceptionState own = exceptions_;
  std::memcpy(static_cast<void*>(&exceptions_), of_thread, sizeof exceptions_);
  std::memcpy(of_thread, &own, sizeof own);
}

void FiberContext::trim_stack() const {
  static const auto kPageBytes = static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
  char* const bottom = mapping_ + kGuardBytes;
  const auto unused = static_cast<std::size_t>(deepest_ - bottom);
  // One spare page holds the saved registers, and saves a page fault for each brief wakeup.
  if (unused > 2 * kPageBytes)
    madvise(bottom, (unused / kPageBytes - 1) * kPageBytes, MADV_DONTNEED);
}

}  // namespace waggle::gateway::http
