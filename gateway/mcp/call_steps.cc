#include "gateway/mcp/call_steps.h"

#include <algorithm>

#include "features/mail/mail.h"
#include "gateway/mcp/results.h"
#include "gateway/mcp/warnings.h"
#include "ops/call_queue.h"

namespace waggle::gateway::mcp {

CallSteps::CallSteps(ToolCall call) : call_(std::move(call)) {
  if (!call_.paths.empty()) paths_.emplace(call_);
  if (has_parameter(*call_.operation, "can") && !is_given(call_.arguments, "can"))
    stage_ = Stage::kProfile;
}

bool CallSteps::delays_later_calls() const {
  if (!is_action() || !paths_) return stage_ == Stage::kProfile;
  return !paths_->is_at_first() || call_.arguments.millis("wait") == 0;
}

Json CallSteps::next_call(const AgentId& agent, std::chrono::milliseconds age) const {
  if (stage_ == Stage::kProfile)
    return Json::object({{"op", "get"}, {"key", profile_key(agent).value()}});
  if (stage_ == Stage::kInbox) return Json::object({{"op", "inbox"}});
  if (stage_ == Stage::kFileClaims) return file_claims_call();
  return paths_ ? paths_->next_call(age) : call_.json();
}

Json::Array CallSteps::accept(Json result, std::chrono::milliseconds age) {
  if (is_action()) return accept_action(std::move(result), age);
  if (stage_ == Stage::kProfile) {
    accept_profile(std::move(result));
  } else if (stage_ == Stage::kInbox) {
    inbox_ = std::move(result);
    stage_ = claims_keys(call_) && !is_failure(result_) ? Stage::kFileClaims : Stage::kDone;
  } else {
    file_claims_ = std::move(result);
    stage_ = Stage::kDone;
  }
  return {};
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

Json::Array CallSteps::accept_action(Json result, std::chrono::milliseconds age) {
  if (call_.takes_claim && Arguments(result).flag("granted")) grants_.push_back(result);
  Json::Array unwanted;
  if (paths_) {
    if (!paths_->accept(std::move(result), age)) unwanted.swap(grants_);
    result_ = paths_->result();
  } else {
    result_ = std::move(result);
  }
  if (!result_.is_null()) {
    stage_ = Stage::kInbox;
    time_limit_ = std::min(age + kOptionalStepsTime, kCallTime);
  }
  return unwanted;
}

Json CallSteps::finish(const AgentId& agent, Json::Array notices) {
  add_inbox_notices(call_, inbox_, notices);
  if (const std::string warning = warning_for(call_, result_, file_claims_);
      !warning.empty() && !is_failure(result_))
    result_.set("warning", warning);
  return model_result(call_, std::move(result_), agent, std::move(notices));
}

}  // namespace waggle::gateway::mcp
