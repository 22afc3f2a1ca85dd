#pragma once

// Runs a core's jobs on a thread of its own, one at a time and in the order of start().
//
// The queue holds only jobs that the core still holds too, so the core bounds it. All methods
// belong to the thread that owns the host.

#include <condition_variable>
#include <deque>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "runtime/io/host.h"
#include "runtime/io/polling/poll_source.h"
#include "runtime/io/polling/wake_fd.h"

namespace waggle {

class WorkerThread final : public Worker, public PollSource {
 public:
  WorkerThread();
  // Waits for the job that is running, and discards the others.
  ~WorkerThread() override;

  WorkerThread(const WorkerThread&) = delete;
  WorkerThread& operator=(const WorkerThread&) = delete;

  void start(JobPtr job) override;
  [[nodiscard]] std::vector<JobPtr> take_finished() override;
  [[nodiscard]] bool idle() override;

  void attach(FdWatch* watch) override;
  void spoke(int /*fd*/) override {}
  [[nodiscard]] bool has_work() override;

 private:
  void run();

  WakeFd wake_;
  FdWatch* watch_ = nullptr;

  Mutex mutex_;
  std::condition_variable changed_;
  std::deque<JobPtr> queued_ WAGGLE_GUARDED_BY(mutex_);
  std::vector<JobPtr> finished_ WAGGLE_GUARDED_BY(mutex_);
  bool running_ WAGGLE_GUARDED_BY(mutex_) = false;
  bool stopping_ WAGGLE_GUARDED_BY(mutex_) = false;

  std::thread thread_;  // last, because it uses the others
};

}  // namespace waggle
