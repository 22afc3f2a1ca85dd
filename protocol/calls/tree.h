#pragma once

// Calls on node trees.

#include <memory>

#include "protocol/call.h"
#include "protocol/writes/task_attempt.h"

namespace waggle {

namespace tree {
struct Call;
struct Answer;
}  // namespace tree
// An edit is answered like a write, and a read by a TreeDelivery.
struct TreeCommand {
  static constexpr CommandKind kKind{14};
  RequestId request;
  std::shared_ptr<const tree::Call> call;  // accepted by check_call()
  bool is_edit = false;
  FenceToken fence{};  // see WriteCommand
  TaskAttempt attempt{};
};
struct TreeDelivery {
  static constexpr DeliveryKind kKind{26};
  RequestId request;
  std::shared_ptr<const tree::Answer> answer;
};

}  // namespace waggle
