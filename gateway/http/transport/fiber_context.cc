#include "gateway/http/transport/fiber_context.h"

#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

// The public boost::context::fiber also switches stacks in its constructor and on exit, where the
// sanitizers could not be told.
#include <boost/context/detail/fcontext.hpp>
#include <cxxabi.h>
#include <sys/mman.h>
#include <unistd.h>

#ifdef __has_feature
#define WAGGLE_HAS_FEATURE(name) __has_feature(name)
#else
#define WAGGLE_HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_ADDRESS__) || WAGGLE_HAS_FEATURE(address_sanitizer)
#include <sanitizer/asan_interface.h>
#define WAGGLE_IF_ASAN(call) call
#else
#define WAGGLE_IF_ASAN(call)
#endif

#if defined(__SANITIZE_THREAD__) || WAGGLE_HAS_FEATURE(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define WAGGLE_IF_TSAN(call) call
#else
#define WAGGLE_IF_TSAN(call)
#endif

namespace waggle::gateway::http {
namespace {

namespace fcontext = boost::context::detail;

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

}  // namespace

FiberContext::FiberContext(std::function<void()> body)
    : body_(std::move(body)),
      mapping_(map_stack()),
      suspended_(fcontext::make_fcontext(mapping_ + kGuardBytes + kStackBytes, kStackBytes,
                                         [](fcontext::transfer_t from) {
                                           static_cast<FiberContext*>(from.data)->run(from.fctx);
                                         })) {
  WAGGLE_IF_TSAN(tsan_fiber_ = __tsan_create_fiber(0));
}

FiberContext::~FiberContext() {
  WAGGLE_IF_TSAN(__tsan_destroy_fiber(tsan_fiber_));
  WAGGLE_IF_ASAN(__asan_unpoison_memory_region(mapping_ + kGuardBytes, kStackBytes));
  munmap(mapping_, kGuardBytes + kStackBytes);
}

void FiberContext::resume() {
  [[maybe_unused]] void* fake_stack = nullptr;
  swap_exception_state();
  WAGGLE_IF_ASAN(__sanitizer_start_switch_fiber(&fake_stack, mapping_ + kGuardBytes, kStackBytes));
  WAGGLE_IF_TSAN(tsan_resumer_ = __tsan_get_current_fiber());
  WAGGLE_IF_TSAN(__tsan_switch_to_fiber(tsan_fiber_, 0));
  suspended_ = fcontext::jump_fcontext(suspended_, this).fctx;
  WAGGLE_IF_ASAN(__sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr));
  swap_exception_state();
}

void FiberContext::suspend() {
  [[maybe_unused]] void* fake_stack = nullptr;
  void* const resumer = resumer_;
  WAGGLE_IF_ASAN(__sanitizer_start_switch_fiber(finished_ ? nullptr : &fake_stack, resumer_stack_,
                                                resumer_stack_bytes_));
  WAGGLE_IF_TSAN(__tsan_switch_to_fiber(tsan_resumer_, 0));
  resumer_ = fcontext::jump_fcontext(resumer, nullptr).fctx;
  WAGGLE_IF_ASAN(
      __sanitizer_finish_switch_fiber(fake_stack, &resumer_stack_, &resumer_stack_bytes_));
}

void FiberContext::run(void* resumer) noexcept {
  WAGGLE_IF_ASAN(__sanitizer_finish_switch_fiber(nullptr, &resumer_stack_, &resumer_stack_bytes_));
  resumer_ = resumer;
  body_();
  finished_ = true;
  suspend();
  std::abort();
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
  const auto unused = static_cast<std::size_t>(static_cast<char*>(suspended_) - bottom);
  // One spare page saves a page fault for each brief wakeup.
  if (unused > 2 * kPageBytes)
    madvise(bottom, (unused / kPageBytes - 1) * kPageBytes, MADV_DONTNEED);
}

}  // namespace waggle::gateway::http
