#include "runtime/io/worker_thread.h"

#include <utility>

namespace waggle {

WorkerThread::WorkerThread() : thread_([this] { run(); }) {}

WorkerThread::~WorkerThread() {
  if (watch_ != nullptr) watch_->forget(wake_.fd());
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void WorkerThread::start(JobPtr job) {
  {
    const MutexLock lock(mutex_);
    std::erase_if(queued_, [](const JobPtr& queued) { return queued.use_count() == 1; });
    queued_.push_back(std::move(job));
  }
  changed_.notify_one();
}

std::vector<JobPtr> WorkerThread::take_finished() {
  const MutexLock lock(mutex_);
  return std::exchange(finished_, {});
}

bool WorkerThread::idle() {
  const MutexLock lock(mutex_);
  return queued_.empty() && !running_ && finished_.empty();
}

void WorkerThread::attach(FdWatch* watch) {
  if (watch_ != nullptr) watch_->forget(wake_.fd());
  watch_ = watch;
  if (watch_ != nullptr) watch_->watch(wake_.fd());
}

bool WorkerThread::has_work() {
  const MutexLock lock(mutex_);
  return !finished_.empty();
}

void WorkerThread::run() {
  MutexLock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this]() WAGGLE_REQUIRES(mutex_) { return stopping_ || !queued_.empty(); });
    if (stopping_) return;
    JobPtr job = std::move(queued_.front());
    queued_.pop_front();
    running_ = true;
    lock.unlock();
    job->run();
    lock.lock();
    running_ = false;
    finished_.push_back(std::move(job));
    wake_.wake();
  }
}

}  // namespace waggle
