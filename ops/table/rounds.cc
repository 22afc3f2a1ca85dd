// Operations for sync rounds.

#include "protocol/calls/rounds.h"

#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "ops/executor/agent_events.h"
#include "ops/executor/client_executor.h"
#include "ops/input/durations.h"
#include "ops/input/op_fields.h"
#include "ops/input/timestamp.h"
#include "ops/json/record_json.h"
#include "ops/presence/parameters.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

Result<OfferHints> offer_hints(const Arguments& arguments) {
  OfferHints hints;
  if (const std::string crdt = arguments.text("crdt"); !crdt.empty())
    hints.crdt = crdt == "flag" ? ValueType::kEnableFlag : value_type_of(crdt);
  if (arguments.has("timestamp")) {
    const Result<std::int64_t> micros = parse_timestamp(arguments.text("timestamp"));
    if (!micros) return std::unexpected(micros.error());
    const Result<Hlc> observed = observed_at(*micros);
    if (!observed) return std::unexpected(observed.error());
    hints.timestamp = *observed;
  }
  if (const Json* clock = arguments.find("vector_clock"))
    for (const auto& [name, count] : clock->members())
      if (!count.natural(hints.clock[name]))
        return wrong_type("vector_clock", "non-negative integers", count);
  if (arguments.text("total") == "since_start") hints.total = TotalKind::kSinceStart;
  if (arguments.text("total") == "correction") hints.total = TotalKind::kCorrection;
  return with_implied_type(std::move(hints));
}

Status build_offer(Request& request) {
  auto value = register_of(request.arguments.json());
  if (!value) return std::unexpected(value.error());
  auto hints = offer_hints(request.arguments);
  if (!hints) return std::unexpected(hints.error());
  OfferCommand offer{{}, Key(request.arguments.text("key")), *std::move(value), *std::move(hints)};
  if (request.arguments.has("base")) offer.base = Revision(request.arguments.natural("base"));
  request.command = std::move(offer);
  return {};
}

Status build_withdraw(Request& request) {
  request.command = OfferCommand{{}, Key(request.arguments.text("key")), std::nullopt};
  return {};
}

SyncCommand requested_round(const Arguments& arguments) {
  SyncCommand sync;
  sync.keys = arguments.keys("keys");
  sync.all = arguments.flag("all");
  sync.dry_run = arguments.flag("dry_run");
  sync.min_offers = static_cast<std::uint32_t>(arguments.natural("min_offers"));
  sync.area = region_from(arguments).value_or("");  // checked by build_sync()
  sync.timeout_millis = arguments.millis("timeout");
  sync.priority_given = arguments.has("priority");
  if (arguments.text("priority") == "high") sync.priority = Priority::kHigh;
  if (arguments.text("priority") == "critical") sync.priority = Priority::kCritical;
  return sync;
}

Status build_sync(Request& request) {
  const bool all = request.arguments.flag("all");
  if (all == request.arguments.has("keys"))
    return wrong(fmt::format(R"(expected either "keys" to synchronize or "all"{})",
                             all ? ", but not both" : ""));
  if (request.arguments.natural("min_offers") > limits::kSessions)
    return wrong(fmt::format(R"("min_offers" can be at most {})", limits::kSessions));
  if (const auto area = region_from(request.arguments); !area) return std::unexpected(area.error());
  request.command = requested_round(request.arguments);
  return {};
}

Result<Reply> call_sync(ClientExecutor& executor, const Request& request) {
  const auto report = executor.client().synchronise(get_as<SyncCommand>(*request.command));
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
       .parameters =
           {key_parameter(),
            {"value", kValue, "", "Value to offer"},
            base64_parameter(),
            content_parameter(),
            Parameter{"crdt", kString, "",
                      "Type to merge by; a counter offer is this agent's running total"}
                .one_of({"counter", "max", "min", "set", "map", "flag", "register"}),
            Parameter{
                "total", kString, "",
                "Whether a counter's total outlasts restarts, or starts with this process [saved]"}
                .one_of({"saved", "since_start", "correction"}),
            {"timestamp", kString, "",
             "When the value was observed (RFC 3339), for last-write-wins"},
            {"vector_clock", kNumberMap, "", "Vector clock that the vector strategy compares"},
            {"base", kNatural, "",
             "Version that the value was derived from [the one last received]"}},
       .example = R"({"key":"route","value":"north"})",
       .build = build_offer,
       .event = "offered"},
      {.name = "withdraw",
       .summary = "Withdraw an offer",
       .effect = Effect::kWrite,
       .needs_agent = true,
       .parameters = {key_parameter()},
       .example = R"({"key":"route"})",
       .build = build_withdraw,
       .event = "withdrawn"},
      {.name = "sync",
       .command = "sync",
       .summary = "Ask all members for their state and resolve the differences",
       .effect = Effect::kWrite,
       .parameters = with_region_parameters(
           {{"keys", kKeys, "KEY", "Keys or globs to synchronize in one round"},
            {"all", kFlag, "--all", "Synchronize every key"},
            {"dry_run", kFlag, "--dry-run", "Show the result without committing it"},
            {"min_offers", kNatural, "--min-offers N",
             "Wait until N members have offered; commit nothing if they have not by the timeout"},
            {"timeout", kDuration, "", "Duration of the round"},
            Parameter{"priority", kString, "--priority",
                      "Queue order and default duration: normal 5s, high 10s, critical 30s"}
                .one_of({"normal", "high", "critical"}),
            Parameter{"every", kDuration, "--every TIME",
                      "Repeat at this interval, with 10% jitter"}
                .cli_only(),
            Parameter{"count", kPositive, "--count N", "With --every, stop after N rounds"}
                .cli_only()}),
       .example = R"({"keys":["plan"],"timeout":"10s"})",
       .cli_example = "plan",
       .cli_help =
           "--timeout sets the duration of the round [by priority or policy, otherwise 10s].\n"
           "Exit codes: 0 resolved or unchanged, 4 no quorum, too few offers, unused offer or "
           "conflict,\n"
           "5 no agents, 6 no answer in time, 8 partial (a missing member could have changed the "
           "result).",
       .build = build_sync,
       .call = call_sync,
       .runs_round = true},
  };
}

}  // namespace waggle::cli
