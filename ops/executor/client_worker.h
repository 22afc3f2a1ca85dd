#pragma once

// Runs requests on a ClientExecutor in a background thread, in order. An agent uses it for
// operations that its replica cannot answer.

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "ops/executor/call_runner.h"

namespace waggle::cli {

class ClientWorker final : public CallRunner {
 public:
  // `wake` is called on the worker's thread whenever take() has something new.
  ClientWorker(ClientOptions options, std::function<void()> wake);

  void add(RequestId id, Request request, FenceSource fences) override;
  [[nodiscard]] std::vector<Finished> take() override;

 private:
  struct Job {
    RequestId id;
    Request request;
    FenceSource fences;
  };

  void work(const std::stop_token& stop);
  Result<Reply> execute(const Job& job, const std::stop_token& stop);

  const ClientOptions options_;
  const std::function<void()> wake_;
  std::unique_ptr<RequestClient> client_;  // connected on first use
  std::unique_ptr<ClientExecutor> executor_;

  Mutex mutex_;
  std::condition_variable_any added_;
  std::deque<Job> waiting_ WAGGLE_GUARDED_BY(mutex_);
  std::vector<Finished> finished_ WAGGLE_GUARDED_BY(mutex_);
  std::jthread thread_;  // last, so that it stops before the other members are destroyed
};

}  // namespace waggle::cli
