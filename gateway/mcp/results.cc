#include "gateway/mcp/results.h"

#include <fmt/format.h>

#include "gateway/mcp/advice.h"
#include "gateway/mcp/paging.h"
#include "ops/call_queue.h"

namespace waggle::cli::mcp {
namespace {

constexpr std::size_t kNoticesMax = 32;

}  // namespace

void Notices::add(const Json& event) {
  const std::string& name = *event.find("event")->text();
  if (name != "claim_lost" && name != "claim_gained" && name != "entity_lost" &&
      name != "writes_lost")
    return;
  if (waiting_.size() == kNoticesMax) waiting_.erase(waiting_.begin());
  waiting_.push_back(event);
}

Json::Array Notices::take(const AgentId& agent) {
  if (!agent.empty() && agent != introduced_) {
    const std::string text =
        fmt::format("you have joined as agent '{}'; no claim or task of an earlier call is yours",
                    agent.value());
    waiting_.push_back(
        Json::object({{"event", "joined"}, {"agent", agent.value()}, {"text", text}}));
    introduced_ = agent;
  }
  return std::exchange(waiting_, {});
}

Json model_result(const ToolCall& call, Json result, const AgentId& agent, Json::Array notices) {
  const bool refused = is_failure(result);
  Arguments shown(refused ? std::move(result) : page_of(call, std::move(result)));
  if (refused) shown.set("text", advice_for_model(*call.operation, shown.text("text")));
  if (!refused && call.operation->name == "agent_list") shown.set("you", agent.value());
  if (!notices.empty()) shown.set("notices", std::move(notices));
  return shown.json();
}

}  // namespace waggle::cli::mcp
