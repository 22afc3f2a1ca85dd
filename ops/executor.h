#pragma once

// Runs operations: JSON arguments in, JSON replies out. An AgentExecutor has a replica and an
// outbox and replies asynchronously. A ClientExecutor holds no state and replies before it returns.

#include <functional>

#include "ops/operation.h"

namespace waggle::cli {

// Receives any progress replies, then exactly one with `last` set.
using ReplyHandler = std::function<void(const Reply&)>;

class Executor {
 public:
  virtual ~Executor() = default;
  // Runs {"op":NAME, ...arguments}. An invalid call gets an "error" reply.
  virtual void run(Json call, ReplyHandler on_reply) = 0;
};

}  // namespace waggle::cli
