#pragma once

// The operations that one tool call consists of: the action, and the lookups before and after it.
// It does no I/O. Its owner runs next_call() and passes the result to accept(), until done().

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "gateway/mcp/path_list.h"

namespace waggle::gateway::mcp {

// A result waits at most this long for all optional steps together.
inline constexpr auto kOptionalStepsTime = std::chrono::milliseconds(500);

class CallSteps {
 public:
  explicit CallSteps(ToolCall call);
  CallSteps(const CallSteps&) = delete;
  CallSteps& operator=(const CallSteps&) = delete;

  [[nodiscard]] const ToolCall& call() const { return call_; }
  [[nodiscard]] bool done() const { return stage_ == Stage::kDone; }
  // The model gets what this step reads.
  [[nodiscard]] bool is_action() const { return stage_ == Stage::kAction; }
  // This step only adds advice. A null result skips it.
  [[nodiscard]] bool is_optional() const { return stage_ > Stage::kAction; }
  // A later call that started now would overtake this one's action.
  [[nodiscard]] bool delays_later_calls() const;
  // The age at which to give up this step. All ages count from the start of the tool call.
  [[nodiscard]] std::chrono::milliseconds time_limit() const { return time_limit_; }

  [[nodiscard]] Json next_call(const AgentId& agent, std::chrono::milliseconds age) const;
  // Returns the grants that the owner must release before the next step.
  [[nodiscard]] Json::Array accept(Json result, std::chrono::milliseconds age);
  // The model will get no result. Returns the grants that the owner must release.
  [[nodiscard]] Json::Array cancel() { return std::exchange(grants_, {}); }
  // The result for the model. REQUIRES: done().
  [[nodiscard]] Json finish(const AgentId& agent, Json::Array notices);

 private:
  enum class Stage : std::uint8_t { kProfile, kAction, kInbox, kFileClaims, kDone };

  void accept_profile(Json result);
  Json::Array accept_action(Json result, std::chrono::milliseconds age);

  ToolCall call_;
  std::optional<PathList> paths_;  // refers to call_
  Stage stage_ = Stage::kAction;
  std::chrono::milliseconds time_limit_ = kCallTime;
  Json::Array grants_;  // of the claims that the caller did not hold before
  Json result_;
  Json inbox_;
  Json file_claims_;
};

}  // namespace waggle::gateway::mcp
