#include "bindings/cpp/exit_hook.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <list>
#include <utility>

#include <pthread.h>

#include "base/mutex.h"
#include "bindings/cpp/conversion/convert.h"
#include "runtime/io/blocked_signals.h"

namespace waggle {

struct ExitHook::Entry {
  bool has_store = false;
  std::chrono::milliseconds patience{};
  std::function<void(Deadline)> close;
  std::function<bool()> loses_work;
  std::list<std::shared_ptr<Entry>>::iterator place{};
  std::atomic<bool> taken = false;  // by the owner's destructor, or by exit()
};

namespace {

constexpr std::chrono::seconds kStoreClosingTime{5};

struct ExitHooks {
  // Never destroyed, because other threads may use it while the process exits. A forked child
  // begins without hooks.
  static ExitHooks& get() {
    static ExitHooks* hooks = [] {
      pthread_atfork(nullptr, nullptr, [] { hooks = new ExitHooks; });
      return new ExitHooks;
    }();
    return *hooks;
  }

  Mutex mutex;
  std::list<std::shared_ptr<ExitHook::Entry>> entries WAGGLE_GUARDED_BY(mutex);  // newest first
  std::atomic<bool> lost_work = false;
  std::atomic<int> exit_status = -1;  // until exit() is called
};

int final_status(int status) {
  if (status != 0) return status;
  ExitHooks& hooks = ExitHooks::get();
  const MutexLock lock(hooks.mutex);
  const auto loses_work = [](const auto& one) { return one->loses_work && one->loses_work(); };
  if (!hooks.lost_work && std::ranges::none_of(hooks.entries, loses_work)) return 0;
  (void)std::fputs("waggle: a write or an offer was lost; call leave() and check its result\n",
                   stderr);
  return exit_code(Code::kUnknown);
}

// Runs after the program's exit handlers and the destructors of its global variables.
[[gnu::destructor]] void fail_after_lost_work() {
  if (ExitHooks::get().exit_status != 0) return;
  if (const int status = final_status(0); status != 0) exit_now(status);
}

void close_at_exit(int status, void* /*unused*/) {
  ExitHooks& hooks = ExitHooks::get();
  MutexLock lock(hooks.mutex);
  const auto entries = hooks.entries;
  lock.unlock();
  if (std::ranges::none_of(entries, [](const auto& one) { return one->has_store && !one->taken; }))
    return;
  // Closing needs the thread that runs the callbacks. It may be this one, or wait for this one.
  if (InCallback::here()) exit_now(final_status(status));
  const auto began = std::chrono::steady_clock::now();
  const BlockedSignals blocked;
  const std::future<void> closed = std::async(std::launch::async, [&] {
    for (const auto& entry : entries) {
      if (entry->taken.exchange(true)) continue;
      entry->close(began + entry->patience);
      entry->taken = entry->has_store;
    }
  });
  const auto patience = std::ranges::max(entries, {}, &ExitHook::Entry::patience)->patience;
  if (closed.wait_until(began + patience + kStoreClosingTime) != std::future_status::ready)
    exit_now(final_status(status));
}

}  // namespace

void ExitHook::set(bool has_store, std::chrono::milliseconds patience,
                   std::function<void(Deadline)> close, std::function<bool()> loses_work) {
  [[maybe_unused]] static const int registered =
      on_exit([](int status, void*) { ExitHooks::get().exit_status = status; }, nullptr);
  entry_ = std::make_shared<Entry>(has_store, bounded(patience), std::move(close),
                                   std::move(loses_work));
  // Handlers run in reverse order, so this one precedes what RocksDB has registered until now.
  if (has_store) on_exit(close_at_exit, nullptr);
  ExitHooks& hooks = ExitHooks::get();
  const MutexLock lock(hooks.mutex);
  entry_->place = hooks.entries.insert(hooks.entries.begin(), entry_);
}

void ExitHook::note_lost_work() {
  ExitHooks::get().lost_work = true;
}

bool ExitHook::release() {
  if (fork_.inherited()) return false;
  if (!entry_) return true;
  if (entry_->taken.exchange(true)) return false;
  ExitHooks& hooks = ExitHooks::get();
  const MutexLock lock(hooks.mutex);
  hooks.entries.erase(entry_->place);
  return true;
}

}  // namespace waggle
