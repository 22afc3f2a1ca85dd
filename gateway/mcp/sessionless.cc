#include "gateway/mcp/sessionless.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "ops/call_queue.h"
#include "ops/durations.h"
#include "ops/op_fields.h"
#include "protocol/calls/claims.h"
#include "runtime/io/random.h"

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

// Any window's calls keep the agent alive, and with it the renewals for a window that has gone. So
// by default, the claim of a window without a name lasts only as long as an idle agent does.
void choose_renewal(Arguments& arguments, const Arguments& validated, const Client& client) {
  if (is_given(arguments, "renew") || client.is_named || validated.has("caller")) {
    arguments.set("renew", validated.flag("renew"));
    arguments.set("ttl", validated.text("ttl"));
    return;
  }
  const std::int64_t asked = is_given(arguments, "ttl") ? validated.millis("ttl") : 0;
  arguments.set("renew", false);
  arguments.set("ttl", fmt::format("{}ms", std::max(asked, client.sessionless_ttl->count)));
}

}  // namespace

Status make_sessionless(ToolCall& call, const Request& request, const Client& client) {
  call.is_sessionless = true;
  Arguments& arguments = call.arguments;
  if (const Json* token = request.arguments.find("token")) arguments.set("token", *token);
  if (is_for_holder(request) && !request.arguments.has("token"))
    return wrong(
        R"(pass the "token" that your claim returned; without a session, nothing else shows that you are the holder)");
  const std::string caller = "caller-" + to_hex(random_seed());
  // A check of files would otherwise count every claim of the agent as the caller's.
  if (has_parameter(*call.operation, "token") && has_parameter(*call.operation, "agent") &&
      (!request.arguments.has("agent") || request.arguments.text("agent") == client.agent.value()))
    arguments.set("agent", caller);
  if (!call.takes_claim) return {};
  // Two models can choose the same name, and a repeated claim would give both its token.
  arguments.set("caller", caller);
  choose_renewal(arguments, request.arguments, client);
  return {};
}

void add_token_advice(const ToolCall& call, Arguments& result) {
  if (!is_failure(result.json())) {
    if (!call.takes_claim) return;
    append_text(result,
                fmt::format(R"(pass "token" with every {}, renewal and release under this claim)",
                            is_given(call.arguments, "path") ? "guard_check" : "write, report"));
    if (!call.arguments.flag("renew"))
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
