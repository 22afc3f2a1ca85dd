#pragma once

// Taking, keeping and losing claims.

#include <cstdint>
#include <optional>
#include <string>

#include "base/time.h"
#include "protocol/call.h"
#include "protocol/messages/claims.h"

namespace waggle {

// The answer is a ClaimDone. The agent sets `session` and `order`. A `token` of 0 means the one
// under which it holds the claim. With a `count`, a take may get a task that was prefetched, and
// the agent prefetches while its tasks are short.
struct ClaimCommand : ClaimRequest {
  static constexpr CommandKind kKind{3};
  bool renews = true;  // to take: the agent renews it for as long as it lives
  // To take a task: after a cancellation, the agent renews its place in the group until the
  // application releases the claim or reports.
  bool keeps_place = false;
  // To take a task: only a prefetched one. The caller announces its start by a renewal.
  // It may be sent along with the take that prefetches it, unless that one waits in line.
  bool ahead = false;
  std::string caller{};  // to take: callers that share the agent exclude each other
  // Beyond `wait_millis`: for its turn behind the agent's earlier calls, and again for its answer.
  Millis timeout{10'000};
};
// The answer to a ClaimCommand. Refused: its token is the one that was named, or taken to be meant.
struct ClaimDone {
  static constexpr DeliveryKind kKind{17};
  RequestId request;
  ClaimVerb verb = ClaimVerb::kTake;
  ClaimResult result;
  bool repeated = false;  // a take of a claim that the same caller already held
};
struct ClaimWaits {
  static constexpr DeliveryKind kKind{18};
  RequestId request;
  std::string pattern;
  std::uint32_t place = 0;  // in line, from 1
  std::string text;
};
// A claim that another agent handed over to this one. It is renewed until it is released.
struct ClaimGained {
  static constexpr DeliveryKind kKind{19};
  std::string pattern;
  FenceToken token;
  AgentId from;
  std::optional<Register> checkpoint;
};
// A claim that this agent held ended without its doing: what it writes under it is refused.
struct ClaimLost {
  static constexpr DeliveryKind kKind{20};
  std::string pattern;
  FenceToken token;
  std::string text;
};

}  // namespace waggle
