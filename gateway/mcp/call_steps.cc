#include "gateway/mcp/call_steps.h"

#include <algorithm>
#include <utility>

#include "features/mail/mail.h"
#include "gateway/mcp/results.h"
#include "gateway/mcp/warnings.h"
#include "ops/executor/call_queue.h"

namespace waggle::gateway::mcp {

CallSteps::CallSteps(ToolCall call) : call_(std::move(call)) {
  if (has_parameter(*call_.operation, "can") && !is_given(call_.arguments, "can"))
    stage_ = Stage::kProfile;
}

Json CallSteps::next_call(const AgentId& agent) const {
  if (stage_ == Stage::kProfile)
    return Json::object({{"op", "get"}, {"key", profile_key(agent).value()}});
  if (stage_ == Stage::kInbox) return Json::object({{"op", "inbox"}});
  if (stage_ == Stage::kEvidence) return evidence_call(call_, result_);
  return call_.json();
}

void CallSteps::accept(Json result, std::chrono::milliseconds age) {
  if (is_action()) {
    result_ = std::move(result);
    duration_ = age;
    stage_ = Stage::kInbox;
    time_limit_ = std::min(age + kOptionalStepsTime, kCallTime);
  } else if (stage_ == Stage::kProfile) {
    accept_profile(std::move(result));
  } else if (stage_ == Stage::kInbox) {
    inbox_ = std::move(result);
    stage_ = evidence_call(call_, result_).is_null() ? Stage::kDone : Stage::kEvidence;
  } else {
    evidence_ = std::move(result);
    stage_ = Stage::kDone;
  }
}

// An agent whose profile is missing or unreadable has no capabilities.
void CallSteps::accept_profile(Json result) {
  stage_ = Stage::kAction;
  if (const Json* profile = result.find("value"))
    if (const Json* capabilities = profile->find("capabilities"))
      call_.arguments.set("can", *capabilities);
  const std::string code = Arguments(result).text("code");
  if (code != to_text(Code::kUnavailable) && code != to_text(Code::kTimeout)) return;
  result_ = std::move(result);
  stage_ = Stage::kDone;
}

const Json* CallSteps::new_grant() const {
  const Json* const granted = result_.find("granted");
  return call_.takes_claim && granted != nullptr && *granted == Json(true) ? &result_ : nullptr;
}

Json CallSteps::finish(const AgentId& agent, Json::Array notices) {
  add_inbox_notices(call_, inbox_, notices);
  if (const std::string warning = warning_for(call_, result_, evidence_, duration_);
      !warning.empty())
    result_.set("warning", warning);
  return model_result(call_, std::move(result_), agent, std::move(notices));
}

}  // namespace waggle::gateway::mcp
