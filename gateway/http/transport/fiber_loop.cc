#include "gateway/http/transport/fiber_loop.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <ratio>
#include <span>
#include <string>

#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/check.h"
#include "gateway/http/transport/fiber_context.h"

namespace waggle::gateway::http {
namespace {

constexpr std::chrono::seconds kTrimInterval{1};
constexpr std::chrono::milliseconds kSleepMax{3'600'000};
// Longer waits end on a common grid, so that the threads and the coordinator handle them in
// batches.
constexpr std::chrono::milliseconds kPreciseWaitMax{500};
using TimerSlack = std::chrono::duration<std::int64_t, std::ratio<1, 20>>;

bool watch_edges(int epoll, int fd, std::uint32_t events, void* owner) {
  epoll_event event{events | EPOLLET, {owner}};
  return epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

}  // namespace

class FiberLoop::Task final : public Fiber {
 public:
  Task(FiberLoop& loop, int fd, std::function<void()> body, std::function<void()> ended)
      : socket(fd), context(std::move(body)), on_end(std::move(ended)), loop_(loop) {}

  void park(TimePoint deadline) override {
    if (deadline - Clock::now() > kPreciseWaitMax)
      deadline = std::chrono::ceil<TimerSlack>(deadline);
    const auto entry = loop_.deadlines_.emplace(deadline, this).first;
    context.suspend();
    loop_.deadlines_.erase(entry);
  }

  void unpark() override {
    if (queued.exchange(true)) return;
    const MutexLock lock(loop_.mutex_);
    loop_.ready_.push_back(this);
    if (std::exchange(loop_.sleeping_, false)) loop_.wake_.wake();
  }

  bool take_interrupt() override { return std::exchange(interrupted_, false); }
  void offload(std::function<void()> job) override { loop_.pool_.add(std::move(job)); }

  void interrupt() {
    interrupted_ = true;
    unpark();
  }

  const int socket;
  FiberContext context;
  std::function<void()> on_end;
  std::list<std::unique_ptr<Task>>::iterator position;  // in tasks_
  std::atomic<bool> queued = false;
  bool needs_trim = false;

 private:
  FiberLoop& loop_;
  bool interrupted_ = false;
};

FiberLoop::FiberLoop(BlockingPool& pool) : pool_(pool), epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  const bool watching = watch_edges(epoll_.fd(), wake_.fd(), EPOLLIN, nullptr);
  WAGGLE_CHECK(watching, std::string("cannot create an epoll instance: ") + std::strerror(errno));
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

FiberLoop::~FiberLoop() {
  thread_.request_stop();
  wake_.wake();
}

void FiberLoop::spawn(int socket, std::function<void()> body, std::function<void()> on_end) {
  auto task = std::make_unique<Task>(*this, socket, std::move(body), std::move(on_end));
  const MutexLock lock(mutex_);
  spawned_.push_back(std::move(task));
  if (std::exchange(sleeping_, false)) wake_.wake();
}

void FiberLoop::interrupt_all() {
  interrupt_requested_ = true;
  wake_.wake();
}

void FiberLoop::run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    wait_for_events();
    if (interrupt_requested_.exchange(false))
      for (const auto& task : tasks_) task->interrupt();
    const TimePoint now = Fiber::Clock::now();
    for (const auto& [deadline, task] : deadlines_) {
      if (deadline > now) break;
      task->unpark();
    }
    run_ready();
    if (now >= next_trim_) trim_stacks();
  }
}

void FiberLoop::wait_for_events() {
  MutexLock lock(mutex_);
  sleeping_ = ready_.empty() && spawned_.empty();
  const int timeout = sleeping_ ? millis_until_due() : 0;
  lock.unlock();
  std::array<epoll_event, 256> events;
  const int count = std::max(epoll_wait(epoll_.fd(), events.data(), events.size(), timeout), 0);
  std::list<std::unique_ptr<Task>> added;
  lock.lock();
  sleeping_ = false;
  added.swap(spawned_);
  lock.unlock();

  for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(count))) {
    auto* const task = static_cast<Task*>(event.data.ptr);
    if (task == nullptr) continue;
    if ((event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) task->interrupt();
    task->unpark();
  }
  for (auto position = added.begin(); position != added.end(); ++position) {
    Task& task = **position;
    task.position = position;
    // A fiber whose socket is not watched would wait in vain, so its reads must fail.
    if (!watch_edges(epoll_.fd(), task.socket, EPOLLIN | EPOLLOUT | EPOLLRDHUP, &task))
      shutdown(task.socket, SHUT_RDWR);
    task.unpark();
  }
  tasks_.splice(tasks_.end(), added);
}

int FiberLoop::millis_until_due() const {
  const TimePoint due =
      deadlines_.empty() ? next_trim_ : std::min(next_trim_, deadlines_.begin()->first);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(due - Fiber::Clock::now());
  return static_cast<int>(std::clamp(left, std::chrono::milliseconds(0), kSleepMax).count());
}

void FiberLoop::run_ready() {
  MutexLock lock(mutex_);
  const std::vector<Task*> batch = std::exchange(ready_, {});
  lock.unlock();
  for (Task* const task : batch) {
    task->queued = false;
    task->needs_trim = true;
    Fiber::current() = task;
    task->context.resume();
    Fiber::current() = nullptr;
    if (task->context.finished()) finish(*task);
  }
  if (!batch.empty()) next_trim_ = std::min(next_trim_, Fiber::Clock::now() + kTrimInterval);
}

void FiberLoop::finish(Task& task) {
  epoll_ctl(epoll_.fd(), EPOLL_CTL_DEL, task.socket, nullptr);
  if (task.queued) {
    const MutexLock lock(mutex_);
    std::erase(ready_, &task);
  }
  task.on_end();
  tasks_.erase(task.position);
}

void FiberLoop::trim_stacks() {
  next_trim_ = TimePoint::max();
  for (const auto& task : tasks_)
    if (std::exchange(task->needs_trim, false)) task->context.trim_stack();
}

}  // namespace waggle::gateway::http
