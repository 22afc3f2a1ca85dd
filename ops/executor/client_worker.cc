#include "ops/executor/client_worker.h"

#include <utility>

namespace waggle::cli {

ClientWorker::ClientWorker(ClientOptions options, std::function<void()> wake)
    : options_(std::move(options)),
      wake_(std::move(wake)),
      thread_([this](const std::stop_token& stop) { work(stop); }) {}

void ClientWorker::add(RequestId id, Request request, FenceSource fences) {
  const MutexLock lock(mutex_);
  waiting_.push_back({id, std::move(request), std::move(fences)});
  added_.notify_one();
}

std::vector<ClientWorker::Finished> ClientWorker::take() {
  const MutexLock lock(mutex_);
  return std::exchange(finished_, {});
}

void ClientWorker::work(const std::stop_token& stop) {
  MutexLock lock(mutex_);
  const auto has_job = [this]() WAGGLE_REQUIRES(mutex_) { return !waiting_.empty(); };
  while (added_.wait(lock, stop, has_job) && !stop.stop_requested()) {
    const Job job = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    Result<Reply> reply = execute(job, stop);
    lock.lock();
    finished_.emplace_back(job.id, std::move(reply));
    wake_();
  }
}

Result<Reply> ClientWorker::execute(const Job& job, const std::stop_token& stop) {
  if (!executor_ && !job.request.is_cancelled()) {
    auto client = connect_client(options_);
    if (!client) return std::unexpected(client.error());
    client_ = std::move(*client);
    executor_ = std::make_unique<ClientExecutor>(*client_, options_);
  }
  if (job.request.is_cancelled()) return failed(Code::kUnavailable, "interrupted");
  client_->stop_when([stop, cancelled = job.request.cancelled] {
    return stop.stop_requested() || (cancelled && *cancelled);
  });
  return executor_->execute(job.request, job.fences);
}

}  // namespace waggle::cli
