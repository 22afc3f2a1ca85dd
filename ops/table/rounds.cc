// Operations for sync rounds.

#include <utility>

#include "ops/agent_events.h"
#include "ops/client_executor.h"
#include "ops/op_fields.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

// Without a timeout, the coordinator sets the round's duration by priority or policy.
constexpr std::int64_t kLongestRoundMillis = 65'000;
// A round over many keys is still being committed after its timeout.
constexpr std::int64_t kRoundGraceMillis = 15'000;

Status build_offer(Request& request) {
  auto value = register_of(request.arguments.json());
  if (!value) return std::unexpected(value.error());
  request.command = OfferCommand{{}, Key(request.arguments.text("key")), *std::move(value)};
  return {};
}

Status build_withdraw(Request& request) {
  request.command = OfferCommand{{}, Key(request.arguments.text("key")), std::nullopt};
  return {};
}

// `Sync` is an agent's SyncCommand or a client's SyncRequest.
template <typename Sync>
Sync requested_round(const Arguments& arguments) {
  Sync sync;
  sync.keys = arguments.keys("keys");
  sync.all = arguments.flag("all");
  sync.timeout_millis = arguments.millis("timeout");
  sync.priority_given = arguments.has("priority");
  if (arguments.text("priority") == "high") sync.priority = Priority::kHigh;
  if (arguments.text("priority") == "critical") sync.priority = Priority::kCritical;
  return sync;
}

Status build_sync(Request& request) {
  if (request.arguments.flag("all") == request.arguments.has("keys"))
    return wrong(R"(expected either "keys" or "all", but not both)");
  request.command = requested_round<SyncCommand>(request.arguments);
  return {};
}

Result<Reply> call_sync(ClientExecutor& executor, const Request& request) {
  const auto sync = requested_round<SyncRequest>(request.arguments);
  const std::int64_t wait =
      sync.timeout_millis > 0 ? sync.timeout_millis + kRoundGraceMillis : kLongestRoundMillis;
  const auto report = executor.client().synchronise(sync, wait);
  if (!report) return std::unexpected(report.error());
  return round_reply({}, *report);
}

}  // namespace

std::vector<Operation> round_rows() {
  using enum ParameterType;
  return {
      {.name = "offer",
       .summary = "Offer a value for the next sync round",
       .effect = Effect::kWrite,
       .needs_agent = true,
       .parameters = {key_parameter(),
                      {"value", kValue, "", "Value to offer"},
                      base64_parameter(),
                      content_parameter()},
       .example = R"({"key":"route","value":"north"})",
       .build = build_offer},
      {.name = "withdraw",
       .summary = "Withdraw an offer",
       .effect = Effect::kWrite,
       .needs_agent = true,
       .parameters = {key_parameter()},
       .example = R"({"key":"route"})",
       .build = build_withdraw},
      {.name = "sync",
       .command = "sync",
       .summary = "Ask all members for their state and resolve the differences",
       .effect = Effect::kWrite,
       .parameters = {{"keys", kKeys, "KEY", "Keys to synchronize in one round"},
                      {"all", kFlag, "--all", "Synchronize every key"},
                      {"timeout", kDuration, "", "Duration of the round"},
                      Parameter{
                          "priority", kString, "--priority",
                          "Queue order and default duration: normal 5s, high 10s, critical 30s"}
                          .one_of({"normal", "high", "critical"}),
                      Parameter{"every", kDuration, "--every TIME",
                                "Repeat at this interval, with 10% jitter"}
                          .cli_only(),
                      Parameter{"count", kPositive, "--count N",
                                "With --every, stop after N rounds"}
                          .cli_only()},
       .example = R"({"keys":["plan"],"timeout":"10s"})",
       .cli_example = "plan",
       .cli_help =
           "--timeout sets the duration of the round [by priority or policy, otherwise 10s].\n"
           "Exit codes: 0 resolved or unchanged, 4 no quorum or overtaken by writes, 5 no agents,\n"
           "6 no answer in time, 8 partial (a missing member could have changed the result).",
       .build = build_sync,
       .call = call_sync},
  };
}

}  // namespace waggle::cli
