#include "gateway/http/transport/blocking_pool.h"

#include <utility>

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kPoolThreadsMax = 32;

}  // namespace

void BlockingPool::add(std::function<void()> job) {
  const MutexLock lock(mutex_);
  if (jobs_.size() >= idle_ && threads_.size() < kPoolThreadsMax) {
    threads_.emplace_back([this](const std::stop_token& stop) { work(stop); });
    ++idle_;
  }
  jobs_.push_back(std::move(job));
  added_.notify_one();
}

void BlockingPool::work(const std::stop_token& stop) {
  MutexLock lock(mutex_);
  while (added_.wait(lock, stop, [this]() WAGGLE_REQUIRES(mutex_) { return !jobs_.empty(); })) {
    const std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    --idle_;
    lock.unlock();
    job();
    lock.lock();
    ++idle_;
  }
}

}  // namespace waggle::gateway::http
