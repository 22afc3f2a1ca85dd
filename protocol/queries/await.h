#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"

namespace waggle {

// DO NOT CHANGE the numbers.
enum class AwaitSubject : std::uint8_t {
  kMessages = 0,  // unacknowledged messages, oldest first
  kTasks = 1,     // the records of tasks, once none of them can make progress
  kInbox = 2,     // never waits: the keys of proposals that lack the agent's vote
  kCommit = 3,    // returns the head once it differs from `after`
};

// A query that the coordinator holds until it has an answer. It changes nothing that matters to the
// sender, who repeats it under the same request id while it waits. If the time runs out first, the
// result has the code kTimeout. Results about a mailbox count its messages in `counters`.
struct AwaitQuery {
  AwaitSubject subject = AwaitSubject::kMessages;
  std::int64_t wait_millis = 0;
  AgentId mailbox{};       // empty: the sender's own
  std::string reply_to{};  // only replies to this message
  Revision after{};        // only later messages
  std::uint32_t limit = 0;
  std::vector<std::string> tasks{};
  // For tasks: the token of the claim whose command waits. The wire carries it in `after`.
  FenceToken enclosing{};
  bool trees = false;  // also wait for the descendants of the tasks
};

}  // namespace waggle
