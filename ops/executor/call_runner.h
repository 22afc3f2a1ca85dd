#pragma once

// Runs the operations of an agent that go directly to the coordinator, away from its owner's
// thread.

#include <utility>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

class CallRunner {
 public:
  using Finished = std::pair<RequestId, Result<Reply>>;

  virtual ~CallRunner() = default;
  virtual void add(RequestId id, Request request, FenceSource fences) = 0;
  // Returns the calls that have finished since the last time.
  [[nodiscard]] virtual std::vector<Finished> take() = 0;
};

}  // namespace waggle::cli
