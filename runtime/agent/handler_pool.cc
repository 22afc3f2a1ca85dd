#include "runtime/agent/handler_pool.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <list>
#include <system_error>
#include <thread>
#include <utility>

#include "base/mutex.h"

namespace waggle {

struct HandlerPool::State : std::enable_shared_from_this<State> {
  struct Worker {
    std::thread::id thread;
    bool busy = false;
    Clock::time_point started;   // of its call
    Clock::time_point deadline;  // of its call
  };
  struct Waiting {
    Call call;
    Clock::duration patience{};
  };
  using Workers = std::list<Worker>;

  explicit State(const Limits& given) : limits(given) {}

  // The oldest idle worker takes the next call, so that a handler normally keeps its thread.
  Workers::iterator first_idle() WAGGLE_REQUIRES(mutex) {
    return std::ranges::find(workers, false, &Worker::busy);
  }

  [[nodiscard]] std::size_t running() const WAGGLE_REQUIRES(mutex) {
    return static_cast<std::size_t>(std::ranges::count(workers, true, &Worker::busy));
  }

  // When the first waiting call may start.
  [[nodiscard]] Clock::time_point next_start() const WAGGLE_REQUIRES(mutex) {
    Clock::time_point start;
    for (const Worker& worker : workers)
      if (worker.busy) start = std::max(start, worker.started + waiting.front().patience);
    return start;
  }

  Call take_oldest() WAGGLE_REQUIRES(mutex) {
    Call call = std::move(waiting.front().call);
    waiting.pop_front();
    waiting_bytes -= call.bytes;
    return call;
  }

  void add_worker_if_needed() WAGGLE_REQUIRES(mutex) {
    if (waiting.empty() || first_idle() != workers.end() || workers.size() >= limits.running)
      return;
    const auto worker = workers.emplace(workers.end());
    try {
      std::thread([self = shared_from_this(), worker] { self->work(worker); }).detach();
    } catch (const std::system_error&) {
      workers.erase(worker);  // the call waits for a running worker, or for the next attempt
    }
  }

  void work(Workers::iterator self) {
    MutexLock lock(mutex);
    self->thread = std::this_thread::get_id();
    while (!stopping.stop_requested() && first_idle() == self) {
      if (waiting.empty()) {
        changed.wait(lock);
      } else if (const Clock::time_point start = next_start(); Clock::now() < start) {
        changed.wait_until(lock, start);
      } else {
        run_oldest(*self);
        changed.notify_all();
      }
    }
    workers.erase(self);
  }

  void run_oldest(Worker& worker) WAGGLE_REQUIRES(mutex) {
    Call call = take_oldest();
    const Clock::time_point now = Clock::now();
    if (now >= call.deadline) return;
    worker = {worker.thread, true, now, call.deadline};
    add_worker_if_needed();
    {
      const MutexUnlock unlocked(mutex);
      if (const Completion complete = std::exchange(call.run, nullptr)(stopping.get_token())) {
        const MutexLock guard(completing);
        if (!stopping.stop_requested()) complete();
      }
    }
    worker.busy = false;
  }

  const Limits limits;
  std::stop_source stopping;
  Mutex completing;  // held while a completion runs

  Mutex mutex;
  std::condition_variable changed;
  Workers workers WAGGLE_GUARDED_BY(mutex);  // oldest first
  std::deque<Waiting> waiting WAGGLE_GUARDED_BY(mutex);
  std::size_t waiting_bytes WAGGLE_GUARDED_BY(mutex) = 0;
};

HandlerPool::HandlerPool(const Limits& limits) : state_(std::make_shared<State>(limits)) {}

HandlerPool::~HandlerPool() {
  stop();
}

std::size_t HandlerPool::add(Call call) {
  State& state = *state_;
  const MutexLock lock(state.mutex);
  if (state.stopping.stop_requested()) return 0;
  const Clock::time_point now = Clock::now();
  while (!state.waiting.empty() && state.waiting.front().call.deadline <= now) state.take_oldest();
  const auto patience = std::min<Clock::duration>(kHandlerPatience, (call.deadline - now) / 2);
  state.waiting_bytes += call.bytes;
  state.waiting.push_back({std::move(call), patience});
  std::size_t dropped = 0;
  for (; state.waiting.size() > state.limits.waiting ||
         (state.waiting.size() > 1 && state.waiting_bytes > state.limits.waiting_bytes);
       ++dropped)
    state.take_oldest();
  state.add_worker_if_needed();
  state.changed.notify_all();
  return dropped;
}

std::size_t HandlerPool::unfinished() const {
  const MutexLock lock(state_->mutex);
  return state_->waiting.size() + state_->running();
}

bool HandlerPool::exhausted() const {
  const MutexLock lock(state_->mutex);
  const auto overdue = [now = Clock::now()](const State::Worker& worker) {
    return worker.busy && worker.deadline <= now;
  };
  return std::cmp_equal(std::ranges::count_if(state_->workers, overdue), state_->limits.running);
}

bool HandlerPool::wait_until_idle(Clock::duration timeout) const {
  const auto is_another_call = [](const State::Worker& worker) {
    return worker.busy && worker.thread != std::this_thread::get_id();
  };
  MutexLock lock(state_->mutex);
  return state_->changed.wait_for(lock, timeout, [&]() WAGGLE_REQUIRES(state_->mutex) {
    return state_->waiting.empty() && std::ranges::none_of(state_->workers, is_another_call);
  });
}

void HandlerPool::stop() {
  State& state = *state_;
  MutexLock lock(state.mutex);
  state.stopping.request_stop();
  state.waiting.clear();
  state.waiting_bytes = 0;
  state.changed.notify_all();
  lock.unlock();
  const MutexLock last_completion(state.completing);
}

}  // namespace waggle
