#pragma once

// The calls of an AgentExecutor that go directly to the coordinator, from their start to their
// reply.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "ops/executor/call_runner.h"
#include "ops/executor/link_monitor.h"
#include "ops/executor/request_table.h"

namespace waggle::cli {

// Gives a direct call the tokens of the claims that the agent holds now.
[[nodiscard]] FenceSource fences_of_own_claims(AgentRuntime& runtime);
// Tells the agent core what a direct call has written, and perhaps read.
void note_observed(AgentRuntime& runtime, const Observed& observed, bool with_reads);

class DirectCalls {
 public:
  struct Settings {
    std::int64_t timeout_millis = 0;
    bool hands_over_changes = false;
    std::function<void()> wake;          // called from any thread when a call has finished
    std::unique_ptr<CallRunner> runner;  // if null, the first call starts a thread
  };

  DirectCalls(const AgentRuntimeOptions& options, const std::unique_ptr<AgentRuntime>& runtime,
              RequestTable& requests, LinkMonitor& link, Settings settings)
      : options_(options),
        runtime_(runtime),
        requests_(requests),
        link_(link),
        settings_(std::move(settings)) {}

  void measure_silence() { measures_silence_ = true; }
  // The request must be open.
  Status start(RequestId id, Request request);
  [[nodiscard]] std::vector<CallRunner::Finished> take_finished();
  // Replies once the replica has caught up with the result, or at once if it cannot.
  void finish(RequestId request, Result<Reply> result);
  // The catch-up for this request has ended. Returns false if no result waited for it.
  bool release(RequestId request);
  // Without a connection the replica cannot catch up, and the results must still be reported.
  void release_all();
  void stop() { settings_.runner.reset(); }

 private:
  void report(RequestId request, Result<Reply> result);

  const AgentRuntimeOptions& options_;
  const std::unique_ptr<AgentRuntime>& runtime_;  // null once the agent has left
  RequestTable& requests_;
  LinkMonitor& link_;
  Settings settings_;
  bool measures_silence_ = false;
  std::map<RequestId, Reply> results_;  // wait for the replica
};

}  // namespace waggle::cli
