#pragma once

// An HTTP client outlives the agents that servers run for it. This links each such agent to those
// before it.

#include <vector>

#include "base/ids.h"

namespace waggle {

struct Resumption {
  // The first of these agents, under which the offers of all are recorded. 0 for any other agent.
  Incarnation first{};
  Incarnation previous{};  // 0: this is the first
  // The tasks that the application has. Any others of `previous` return to the queue.
  std::vector<FenceToken> tasks{};
};

}  // namespace waggle
