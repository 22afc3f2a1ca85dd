#include "gateway/mcp/sessionless.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "ops/executor/call_queue.h"
#include "ops/input/durations.h"
#include "ops/input/op_fields.h"
#include "protocol/calls/claims.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kRepeatedNoticesMax = 8;
constexpr auto kNoticeRepeatTime = std::chrono::minutes(5);

// A task's report, or anything that is done to a held claim.
bool is_for_holder(const Request& request) {
  return has_parameter(*request.operation, "token") &&
         (request.arguments.has("task_id") ||
          (request.command && holds_alternative<ClaimCommand>(*request.command)));
}

void append_text(Arguments& object, const std::string& text) {
  object.set("text", object.has("text") ? object.text("text") + "; " + text : text);
}

// Any window's calls keep the agent alive, so it would go on renewing for a window that has gone.
// Unless the call has chosen to renew by itself, its claim lasts as long as an idle agent does.
Status disable_renewal(Arguments& arguments, const Arguments& validated, const Client& client) {
  const bool chosen = is_given(arguments, "renew");
  if (chosen && validated.flag("renew"))
    return wrong(
        R"(without a session, the agent cannot renew a claim; omit "renew", and call claim_renew before the claim expires)");
  const std::int64_t asked = chosen || is_given(arguments, "ttl") ? validated.millis("ttl") : 0;
  const std::int64_t least = chosen ? 0 : client.sessionless_ttl->count;
  arguments.set("renew", false);
  arguments.set("ttl", fmt::format("{}ms", std::max(asked, least)));
  return {};
}

}  // namespace

Status make_sessionless(ToolCall& call, const Request& request, const Client& client) {
  call.is_sessionless = true;
  Arguments& arguments = call.arguments;
  if (const Json* token = request.arguments.find("token")) arguments.set("token", *token);
  if (is_for_holder(request) && !request.arguments.has("token"))
    return wrong(
        R"(pass the "token" that your claim returned; without a session, nothing else shows that you are the holder)");
  // A check of files would otherwise count every claim of the agent as the caller's.
  if (has_parameter(*call.operation, "token") && has_parameter(*call.operation, "agent") &&
      (!request.arguments.has("agent") || request.arguments.text("agent") == client.agent.value()))
    arguments.set("agent", new_caller());
  return call.takes_claim ? disable_renewal(arguments, request.arguments, client) : Status();
}

void add_token_advice(const ToolCall& call, Arguments& result) {
  if (!is_failure(result.json())) {
    if (!call.takes_claim) return;
    append_text(result,
                fmt::format(R"(pass "token" with every {}, renewal and release under this claim)",
                            is_given(call.arguments, "path") ? "guard_check" : "write, report"));
    append_text(result, fmt::format("it expires in {} unless you call claim_renew",
                                    duration_text(call.arguments.millis("ttl"))));
  } else if (result.text("reason") == to_text(Reason::kClaimed) || result.has("blocked")) {
    append_text(
        result,
        fmt::format(
            R"(other clients share your agent's name; only if your own call took that claim, {} the "token" that it returned)",
            call.takes_claim ? "keep using" : "pass"));
  }
}

void LostClaims::update(const ToolCall& call, Json::Array& notices, TimePoint now) {
  std::erase_if(lost_, [&](const auto& one) { return now > one.second + kNoticeRepeatTime; });
  for (Json& event : std::exchange(notices, {})) {
    Arguments notice(std::move(event));
    if (notice.text("event") == "claim_lost") {
      append_text(notice, "ignore this unless your claim has this token");
      lost_.emplace_back(notice.json(), now);
      continue;
    }
    if (notice.text("event") == "claim_gained")
      append_text(notice, "the first client to claim this pattern becomes its holder");
    notices.push_back(notice.json());
  }
  for (const auto& [notice, since] : lost_) notices.push_back(notice);
  if (const Json* token = call.arguments.find("token"))
    std::erase_if(lost_, [&](const auto& one) { return *one.first.find("token") == *token; });
  if (lost_.size() > kRepeatedNoticesMax)
    lost_.erase(lost_.begin(), lost_.end() - kRepeatedNoticesMax);
}

}  // namespace waggle::gateway::mcp
