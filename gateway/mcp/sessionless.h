#pragma once

// Clients without a session share one agent and cannot be told apart. So only a claim's token shows
// that a call comes from its holder.

#include <chrono>
#include <utility>
#include <vector>

#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

// Refuses a call that only a holder may make unless it has a token. `request` is the validated
// call.
[[nodiscard]] Status make_sessionless(ToolCall& call, const Request& request, const Client& client);
// Tells the model what to pass, in a grant or in a refusal because of a claim.
void add_token_advice(const ToolCall& call, Arguments& result);

// The next call may not be the holder's, so the notice of a lost claim is repeated for a while, or
// until a call has its token. Not thread-safe.
class LostClaims {
 public:
  using TimePoint = std::chrono::steady_clock::time_point;
  // Remembers the lost claims among the notices for this call, and adds the earlier ones.
  void update(const ToolCall& call, Json::Array& notices, TimePoint now);

 private:
  std::vector<std::pair<Json, TimePoint>> lost_;  // each notice, and when it was first sent
};

}  // namespace waggle::gateway::mcp
