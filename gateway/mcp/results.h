#pragma once

// Prepares the results of one agent's tool calls for a model. Notifications do not wake an idle
// client, so the agent's news travels with the next result. Not thread-safe.

#include <chrono>
#include <utility>

#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

class Notices {
 public:
  // Keeps the event if a model must know of it.
  void add(const Json& event);
  // The model has been told this id.
  void introduce(AgentId agent) { introduced_ = std::move(agent); }
  // Also reports the agent's id if the model does not know it.
  [[nodiscard]] Json::Array take(const AgentId& agent);

 private:
  Json::Array waiting_;
  std::string write_delay_;  // its cause and remedy, which every result repeats while it lasts
  AgentId introduced_;
};

// Adds notices of unread messages and awaited votes, from the result of "inbox".
void add_inbox_notices(const ToolCall& call, const Json& inbox, Json::Array& notices);

// Pages a result, rewords a refusal and adds the notices. LongResults::fit() comes after it.
[[nodiscard]] Json model_result(const ToolCall& call, Json result, const AgentId& agent,
                                Json::Array notices);

}  // namespace waggle::gateway::mcp
