#pragma once

// Taking, keeping and losing claims.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/call.h"
#include "protocol/messages/claims.h"

namespace waggle {

// Of a claim: the answer is a ClaimDone.
struct ClaimCommand {
  static constexpr CommandKind kKind{3};
  RequestId request;
  ClaimVerb verb = ClaimVerb::kTake;
  std::string pattern;
  FenceToken token{};            // but to take; 0: that under which this agent holds it
  std::int64_t ttl_millis = 0;   // to take; else 0: as it was
  std::int64_t wait_millis = 0;  // to take: in line, if need be
  bool renews = true;            // to take: the agent renews it for as long as it lives
  AgentId to{};                  // to hand over
  std::optional<Register> checkpoint{};
  std::vector<std::string> can{};  // to take a task: what this agent is capable of
  std::string caller{};            // to take: callers that share the agent exclude each other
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
