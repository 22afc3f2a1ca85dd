#pragma once

// The operations that one tool call consists of: the action, and the lookups before and after it.
// It does no I/O. Its owner runs next_call() and passes the result to accept(), until done().

#include <chrono>
#include <cstdint>

#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

// A result waits at most this long for all optional steps together.
inline constexpr auto kOptionalStepsTime = std::chrono::milliseconds(500);

class CallSteps {
 public:
  explicit CallSteps(ToolCall call);

  [[nodiscard]] const ToolCall& call() const { return call_; }
  [[nodiscard]] bool done() const { return stage_ == Stage::kDone; }
  // The model gets what this step reads.
  [[nodiscard]] bool is_action() const { return stage_ == Stage::kAction; }
  // This step only adds advice. A null result skips it.
  [[nodiscard]] bool is_optional() const { return stage_ > Stage::kAction; }
  // A later call that started now would overtake this one's action.
  [[nodiscard]] bool delays_later_calls() const { return stage_ < Stage::kAction; }
  // The age at which to give up this step. All ages count from the start of the tool call.
  [[nodiscard]] std::chrono::milliseconds time_limit() const { return time_limit_; }

  [[nodiscard]] Json next_call(const AgentId& agent) const;
  void accept(Json result, std::chrono::milliseconds age);
  // The grant of a claim that the caller did not hold before, or null. The owner must release it if
  // the model will get no result.
  [[nodiscard]] const Json* new_grant() const;
  // The result for the model. REQUIRES: done().
  [[nodiscard]] Json finish(const AgentId& agent, Json::Array notices);

 private:
  enum class Stage : std::uint8_t { kProfile, kReplacedValue, kAction, kInbox, kEvidence, kDone };

  void accept_profile(const Json& result);
  void accept_replaced_value(const Json& result);
  // Ends the call if the coordinator is away, or else chooses the next step before the action.
  void end_lookup(Json result);

  ToolCall call_;
  std::vector<std::string> keys_to_type_;  // the last one is read next
  Stage stage_ = Stage::kAction;
  std::chrono::milliseconds time_limit_ = kCallTime;
  std::chrono::milliseconds duration_{0};  // until the action ended
  Json result_;
  Json inbox_;
  Json evidence_;  // for a warning
};

}  // namespace waggle::gateway::mcp
