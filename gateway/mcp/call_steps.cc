#include "gateway/mcp/call_steps.h"

#include <algorithm>
#include <utility>

#include "features/mail/mail.h"
#include "gateway/mcp/results.h"
#include "gateway/mcp/warnings.h"
#include "ops/executor/call_queue.h"
#include "ops/input/json_typing.h"

namespace waggle::gateway::mcp {

CallSteps::CallSteps(ToolCall call)
    : call_(std::move(call)), keys_to_type_(cli::keys_to_type(*call_.operation, call_.arguments)) {
  if (!keys_to_type_.empty()) stage_ = Stage::kReplacedValue;
  if (has_parameter(*call_.operation, "can") && !is_given(call_.arguments, "can"))
    stage_ = Stage::kProfile;
}

Json CallSteps::next_call(const AgentId& agent) const {
  if (stage_ == Stage::kProfile)
    return Json::object({{"op", "get"}, {"key", profile_key(agent).value()}});
  if (stage_ == Stage::kReplacedValue) {
    Json get = Json::object({{"op", "get"}, {"key", keys_to_type_.back()}});
    if (const Json* field = call_.arguments.find("field")) get.set("field", *field);
    return get;
  }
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
    accept_profile(result);
    end_lookup(std::move(result));
  } else if (stage_ == Stage::kReplacedValue) {
    accept_replaced_value(result);
    if (!done()) end_lookup(std::move(result));
  } else if (stage_ == Stage::kInbox) {
    inbox_ = std::move(result);
    stage_ = evidence_call(call_, result_).is_null() ? Stage::kDone : Stage::kEvidence;
  } else {
    evidence_ = std::move(result);
    stage_ = Stage::kDone;
  }
}

// An agent whose profile is missing or unreadable has no capabilities.
void CallSteps::accept_profile(const Json& result) {
  if (const Json* profile = result.find("value"))
    if (const Json* capabilities = profile->find("capabilities"))
      call_.arguments.set("can", *capabilities);
}

void CallSteps::accept_replaced_value(const Json& result) {
  const std::string key = std::move(keys_to_type_.back());
  keys_to_type_.pop_back();
  if (cli::replaced_type(result, call_.arguments) != "json") return;
  if (const Status typed = cli::store_as_json(key, call_.arguments); !typed) {
    result_ = failure_json(typed.error());
    stage_ = Stage::kDone;
  }
}

void CallSteps::end_lookup(Json result) {
  stage_ = keys_to_type_.empty() ? Stage::kAction : Stage::kReplacedValue;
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
