#pragma once

// Waiting for messages and tasks.

#include <memory>

#include "protocol/call.h"
#include "protocol/queries/await.h"

namespace waggle {

struct QueryResult;

// Answered by an AwaitDone or a CommandFailed.
struct AwaitCommand {
  static constexpr CommandKind kKind{16};
  RequestId request;
  AwaitQuery query;
};
// Ends the AwaitCommand, or the ClaimCommand that takes, with this id: it fails with
// wait_withdrawn(). Does nothing if that command has been answered.
struct WithdrawCommand {
  static constexpr CommandKind kKind{17};
  RequestId request;
};
[[nodiscard]] inline Error wait_withdrawn() {
  return {Code::kTimeout, "the wait was cancelled"};
}
struct AwaitDone {
  static constexpr DeliveryKind kKind{28};
  RequestId request;
  std::shared_ptr<const QueryResult> result;  // its code is kCommitted or kTimeout
};

}  // namespace waggle
