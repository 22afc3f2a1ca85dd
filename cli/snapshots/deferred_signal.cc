#include "cli/snapshots/deferred_signal.h"

#include <csignal>
#include <functional>

#include "cluster/sleep.h"

namespace waggle::cli {
namespace {

constexpr Millis kDeferredSignalPoll{20};
constexpr Millis kDeferredSignalGrace{5'000};

}  // namespace

DeferredSignal::DeferredSignal() : watcher_(std::bind_front(&DeferredSignal::watch, this)) {}

void DeferredSignal::watch(const std::stop_token& finished) {
  int number = 0;
  while (number == 0 && cluster::sleep_for(kDeferredSignalPoll, finished)) number = signals_.take();
  if (number == 0) return;
  received_.request_stop();
  cluster::sleep_for(kDeferredSignalGrace, finished);
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  std::raise(number);
}

}  // namespace waggle::cli
