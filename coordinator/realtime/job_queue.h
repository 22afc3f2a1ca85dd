#pragma once

// The inputs that wait for an agent authority, in the order in which their results are applied.

#include <deque>
#include <map>
#include <utility>

#include "base/ids.h"
#include "features/realtime/limits.h"
#include "features/realtime/packets.h"

namespace waggle::realtime {

struct QueuedJob {
  SessionId session;
  std::uint64_t sequence = 0;
  Job job;
  Compensation compensation;
};

class JobQueue {
 public:
  [[nodiscard]] bool empty() const { return queue_.empty(); }
  [[nodiscard]] bool full() const { return bytes_ >= kJobBytes; }
  [[nodiscard]] bool is_next(std::uint64_t number) const { return !empty() && number == first_; }

  void push(QueuedJob queued) {
    bytes_ += size_of(queued.job.input);
    queue_.push_back(std::move(queued));
  }

  QueuedJob pop() {
    QueuedJob queued = std::move(queue_.front());
    queue_.pop_front();
    bytes_ -= size_of(queued.job.input);
    ++first_;
    return queued;
  }

  [[nodiscard]] std::map<std::uint64_t, Job> numbered() const {
    std::map<std::uint64_t, Job> jobs;
    for (const QueuedJob& queued : queue_) jobs.emplace(first_ + jobs.size(), queued.job);
    return jobs;
  }

 private:
  static std::size_t size_of(const Input& input) {
    return kItemOverhead + input.agent.size() + input.key.size() + input.data.size();
  }

  std::deque<QueuedJob> queue_;
  std::uint64_t first_ = 1;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::realtime
