#include "gateway/mcp/results.h"

#include <algorithm>

#include <fmt/format.h>

#include "gateway/mcp/advice.h"
#include "gateway/mcp/paging.h"
#include "gateway/mcp/sessionless.h"
#include "ops/executor/call_queue.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kNoticesMax = 32;
constexpr std::size_t kProposalsNamedMax = 10;

constexpr const char* kLargeValueNote =
    "values with size and hash are too large for a tool; save one with the shell command "
    "`waggle state get KEY > FILE` or GET /v1/value?key=KEY, or tell the user";

// A stub is of no use to a model. Sets `found` if the result had one.
Json without_stubs(const Json& result, bool& found) {
  if (const Json::Array* items = result.array()) {
    Json::Array shown;
    for (const Json& item : *items) shown.push_back(without_stubs(item, found));
    return shown;
  }
  if (result.object() == nullptr) return result;
  Json shown = Json::Object{};
  for (const auto& [name, member] : result.members()) {
    const bool is_user_data = name == "value" || name == "body" || name.starts_with("result");
    if (name == "stub" && result.find("hash") != nullptr && result.find("type") != nullptr)
      found = true;
    else
      shown.set(name, is_user_data ? member : without_stubs(member, found));
  }
  return shown;
}

}  // namespace

void Notices::add(const Json& event) {
  const std::string& name = *event.find("event")->text();
  if (name == "link") {
    const Arguments link(event);
    write_delay_ = link.flag("writes_delayed") ? link.text("text") : "";
  }
  // Many offers must not push out the other notices.
  if (name == "offer_settled" && waiting_.size() < kNoticesMax) return waiting_.push_back(event);
  if (name != "claim_lost" && name != "claim_gained" && name != "entity_lost" &&
      name != "writes_lost" && name != "new_epoch")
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
  if (!write_delay_.empty())
    waiting_.push_back(Json::object({{"event", "writes_delayed"}, {"text", write_delay_}}));
  return std::exchange(waiting_, {});
}

void add_inbox_notices(const ToolCall& call, const Json& inbox, Json::Array& notices) {
  const Arguments awaited(inbox);
  const std::uint64_t unread = awaited.natural("unread");
  if (unread > 0 && !call.operation->shows_messages)
    notices.push_back(Json::object(
        {{"event", "unread_messages"},
         {"count", unread},
         {"text",
          fmt::format("unread messages: {}; use message_receive, then message_ack", unread)}}));
  std::vector<std::string> ids = awaited.texts("awaited_votes");
  if (ids.empty() || call.operation->shows_awaited_votes) return;
  const std::string text = fmt::format("proposals that await your vote: {}", ids.size());
  ids.resize(std::min(ids.size(), kProposalsNamedMax));
  notices.push_back(Json::object({{"event", "awaited_votes"},
                                  {"proposal_ids", Json::Array(ids.begin(), ids.end())},
                                  {"text", text}}));
}

Json model_result(const ToolCall& call, Json result, const AgentId& agent, Json::Array notices) {
  const bool refused = is_failure(result);
  if (!refused) result = page_of(call, std::move(result));
  bool has_large_value = false;
  Arguments shown(without_stubs(result, has_large_value));
  if (has_large_value) shown.set("note", kLargeValueNote);
  if (refused) shown.set("text", advice_for_model(*call.operation, shown.text("text")));
  if (!refused && call.operation->lists_agents) shown.set("you", agent.value());
  if (call.is_sessionless)
    add_token_advice(call, shown);
  else if (refused && shown.text("text").ends_with("another caller of this agent"))
    shown.set("text", shown.text("text") + "; if your own earlier call got it, you still hold it");
  if (!notices.empty()) shown.set("notices", std::move(notices));
  return shown.json();
}

}  // namespace waggle::gateway::mcp
