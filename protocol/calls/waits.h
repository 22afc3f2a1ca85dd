#pragma once

// Waiting for messages and tasks.

#include <functional>
#include <memory>

#include "protocol/await.h"
#include "protocol/call.h"

namespace waggle {

struct QueryResult;

// Answered by an AwaitDone or a CommandFailed.
struct AwaitCommand {
  static constexpr CommandKind kKind{16};
  RequestId request;
  AwaitQuery query;
  // Optional, and called on the agent's thread. The command fails once it returns true.
  std::function<bool()> abandoned{};
};
struct AwaitDone {
  static constexpr DeliveryKind kKind{28};
  RequestId request;
  std::shared_ptr<const QueryResult> result;  // its code is kCommitted or kTimeout
};

}  // namespace waggle
