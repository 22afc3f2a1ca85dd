// Operations on real-time categories.

#include "protocol/messages/realtime.h"

#include <algorithm>
#include <utility>

#include "base/base64.h"
#include "features/realtime/checks.h"
#include "features/realtime/interpolation.h"
#include "features/realtime/packets.h"
#include "ops/executor/client_executor.h"
#include "ops/input/op_fields.h"
#include "ops/presence/values.h"
#include "ops/realtime/realtime_json.h"
#include "ops/table/rows.h"
#include "protocol/messages/session.h"

namespace waggle::cli {
namespace {

using realtime::UpdateKind;

template <typename What>
Status set_realtime_command(Request& request, What what) {
  const auto call = std::make_shared<realtime::Call>();
  call->category = request.arguments.text("category");
  call->what.emplace<What>(std::move(what));
  request.command.emplace(RealtimeCommand{{}, call});
  return realtime::check_call(*call);
}

Result<std::string> data_from(const Arguments& arguments) {
  if (arguments.has("value") == arguments.has("base64"))
    return wrong(R"(give either "value" or "base64")");
  if (const Json* value = arguments.find("value")) return value->canonical();
  return from_base64(arguments.text("base64"));
}

Result<std::optional<realtime::Predicted>> mark_from(const Arguments& arguments) {
  if (!arguments.flag("predicted")) {
    if (!arguments.has("confidence") && !arguments.has("predicted_for")) return std::nullopt;
    return wrong(R"("confidence" and "predicted_for" describe a prediction; add "predicted")");
  }
  const std::optional<double> confidence = number_from(arguments, "confidence");
  if (!confidence || !arguments.has("predicted_for"))
    return wrong(R"(a predicted update needs "confidence" and "predicted_for")");
  return realtime::Predicted{*confidence, realtime::Duration(arguments.millis("predicted_for"))};
}

// Also accepts the shorter names that policies use.
realtime::Strategy strategy_named(std::string_view name) {
  if (name == "lww") name = "last_write_wins";
  if (name == "keep") name = "keep_old";
  return static_cast<realtime::Strategy>(std::ranges::find(kRealtimeStrategies, name) -
                                         kRealtimeStrategies.begin());
}

template <UpdateKind kKind>
Status build_update(Request& request) {
  const Arguments& arguments = request.arguments;
  realtime::Update update{.kind = kKind,
                          .key = arguments.text("key"),
                          .conflict = arguments.natural("conflict"),
                          .tick = arguments.natural("tick"),
                          .view_tick = number_from(arguments, "view_tick").value_or(0)};
  if (kKind == UpdateKind::kSet || kKind == UpdateKind::kInput) {
    Result<std::string> data = data_from(arguments);
    if (!data) return std::unexpected(data.error());
    update.data = *std::move(data);
  }
  const auto mark = mark_from(arguments);
  if (!mark) return std::unexpected(mark.error());
  update.predicted = *mark;
  if (arguments.has("expected_version"))
    update.expected_version = arguments.natural("expected_version");
  if (arguments.has("strategy")) update.strategy = strategy_named(arguments.text("strategy"));
  if (const Json* clock = arguments.find("clock")) {
    update.clock.emplace();
    for (const auto& [agent, count] : clock->members())
      if (!count.natural((*update.clock)[agent]))
        return wrong("the counts of a vector clock must be whole numbers, 0 or more");
  }
  return set_realtime_command(request, std::move(update));
}

Result<realtime::UpdateReply> ask_realtime(ClientExecutor& executor, const std::string& category,
                                           const realtime::Update& update) {
  std::uint64_t sequence = 0;
  const auto make_packet = [&](std::uint64_t number) {
    sequence = number;
    const realtime::UpPacket packet{.category = category,
                                    .number = number,
                                    .settled = number - 1,
                                    .updates = {{number, update}}};
    return RealtimePacket{{}, {}, packet.writes(), encode(packet)};
  };
  const Result<std::string> payload =
      executor.client().ask_realtime(make_packet, executor.options().timeout_millis);
  // A swarm that does not exist yet has no entities.
  if (!payload && payload.error().code == Code::kNotFound && update.kind == UpdateKind::kSnapshot)
    return realtime::UpdateReply{{}, realtime::Snapshot{}};
  if (!payload) return std::unexpected(payload.error());
  Result<realtime::DownPacket> packet = realtime::decode_down(*payload);
  if (!packet) return std::unexpected(packet.error());
  if (packet->error) return std::unexpected(*packet->error);
  if (!packet->replies.contains(sequence))
    return failed(Code::kUnknown, "the coordinator did not answer the update");
  realtime::UpdateReply& reply = packet->replies.at(sequence);
  if (const Status shown = show_predictions(reply, update, packet->uptime); !shown)
    return std::unexpected(shown.error());
  return std::move(reply);
}

Status build_realtime_watch(Request& request) {
  realtime::JoinCall join{.rate = request.arguments.natural("rate"),
                          .binary = request.arguments.flag("binary")};
  if (join.binary)
    join.simulation = std::make_shared<const realtime::Simulation>(
        realtime::Simulation{.interpolate = realtime::hold_state});
  return set_realtime_command(request, std::move(join));
}

Status build_realtime_unwatch(Request& request) {
  return set_realtime_command(request, realtime::LeaveCall{});
}

Status build_realtime_view(Request& request) {
  return set_realtime_command(request, realtime::ViewCall{});
}

// Sends one update without an agent.
Result<Reply> call_realtime(ClientExecutor& executor, const Request& request) {
  const realtime::Call& call = *get_as<RealtimeCommand>(*request.command).call;
  Result<realtime::UpdateReply> reply =
      ask_realtime(executor, call.category, std::get<realtime::Update>(call.what));
  if (!reply) return std::unexpected(reply.error());
  const bool binary = request.arguments.flag("binary");
  if (reply->snapshot) return realtime_reply({}, {*std::move(reply->snapshot)}, binary);
  return realtime_reply({}, {std::move(reply->answer)}, binary);
}

}  // namespace

std::vector<Operation> realtime_rows() {
  using enum ParameterType;
  const Parameter category = Parameter{"category", kString, "CATEGORY", "Category name"}.required();
  const Parameter value =
      Parameter{"value", kJson, "VALUE", "Any JSON value; other text becomes a string"}
          .required_on_cli();
  const Parameter tick{"tick", kPositive, "--tick N", "Client tick; the current tick by default"};
  const Parameter version{"expected_version", kNatural, "--expected-version N",
                          "Any other version is a conflict; 0 for an absent key"};
  const Parameter clock{"clock", kNumberMap, "--clock AGENT=N",
                        "The key's vector clock as last seen; a difference is a conflict"};
  const Parameter binary{"binary", kFlag, "--binary",
                         "Return every state as its exact bytes, in base64"};
  const Parameter strategy{"strategy", kString, "--strategy", "How to resolve a conflict"};
  const Parameter on_conflict =
      strategy.one_of({"last_write_wins", "merge", "keep_old", "manual", "lww", "keep"})
          .defaults_to("keep_old");
  return {
      {.name = "realtime_set",
       .command = "realtime set",
       .summary = "Set the real-time state of a key",
       .effect = Effect::kWrite,
       .parameters = {category,
                      key_parameter(),
                      value,
                      base64_parameter(),
                      version,
                      clock,
                      on_conflict,
                      tick,
                      {"predicted", kFlag, "--predicted",
                       "A prediction; needs confidence and predicted_for"},
                      {"confidence", kNumber, "--confidence X",
                       "Confidence in the prediction, from 0 to 1"},
                      {"predicted_for", kDuration, "--predicted-for TIME",
                       "When the prediction expires, up to 5m"},
                      binary},
       .example = R"({"category":"position","key":"ada","value":{"x":3,"y":4}})",
       .cli_example = "position ada '[3,4]'",
       .cli_help = "The state is kept in memory, until the category has been unused for 5 minutes.",
       .build = build_update<UpdateKind::kSet>,
       .call = call_realtime},
      {.name = "realtime_remove",
       .command = "realtime rm",
       .summary = "Remove a real-time key",
       .effect = Effect::kWrite,
       .parameters = {category, key_parameter(), version, clock, on_conflict, tick, binary},
       .example = R"({"category":"position","key":"ada"})",
       .cli_example = "position ada",
       .build = build_update<UpdateKind::kRemove>,
       .call = call_realtime},
      {.name = "realtime_input",
       .command = "realtime input",
       .summary = "Send an input to the step function of a category's authority",
       .effect = Effect::kWrite,
       .parameters = {category,
                      key_parameter(),
                      value,
                      base64_parameter(),
                      tick,
                      {"view_tick", kNumber, "--view-tick T", "The time to rewind to"},
                      binary},
       .example = R"({"category":"arena","key":"ada","value":1})",
       .cli_example = "arena ada 1",
       .build = build_update<UpdateKind::kInput>,
       .call = call_realtime},
      {.name = "realtime_resolve",
       .command = "realtime resolve",
       .summary = "Resolve a parked real-time conflict",
       .effect = Effect::kWrite,
       .parameters =
           {category, key_parameter(),
            Parameter{"conflict", kPositive, "CONFLICT", "Conflict id"}.required(),
            strategy.one_of({"last_write_wins", "merge", "keep_old", "lww", "keep"}).required(),
            binary},
       .example = R"({"category":"position","key":"ada","conflict":1,"strategy":"keep_old"})",
       .cli_example = "position ada 1 --strategy keep_old",
       .cli_help = "last_write_wins applies the parked update, and keep_old discards it.",
       .build = build_update<UpdateKind::kResolve>,
       .call = call_realtime},
      {.name = "realtime_snapshot",
       .command = "realtime snapshot",
       .summary = "Show the keys and parked conflicts of a real-time category",
       .parameters = {category, binary},
       .example = R"({"category":"position"})",
       .cli_example = "position",
       .build = build_update<UpdateKind::kSnapshot>,
       .call = call_realtime},
      {.name = "realtime_watch",
       .command = "realtime watch",
       .summary = "Follow the changes of a real-time category",
       .needs_agent = true,
       .streams = true,
       .parameters =
           {category,
            Parameter{"rate", kPositive, "--rate HZ", "Maximum frames a second, up to 60"}
                .defaults_to(60),
            binary, Parameter{"count", kPositive, "--count N", "Stop after N lines"}.cli_only(),
            Parameter{"agent", kString, "", "The observer that the command starts"}.cli_only()},
       .example = R"({"category":"position"})",
       .cli_example = "position --count 1",
       .cli_help = "Prints one JSON line per changed frame, starting with the whole state.",
       .build = build_realtime_watch},
      {.name = "realtime_view",
       .summary = "Read the predicted and interpolated states of a watched category",
       .needs_agent = true,
       .parameters = {category},
       .example = R"({"category":"position"})",
       .build = build_realtime_view},
      {.name = "realtime_unwatch",
       .summary = "Stop following a real-time category",
       .needs_agent = true,
       .parameters = {category},
       .example = R"({"category":"position"})",
       .build = build_realtime_unwatch},
  };
}

}  // namespace waggle::cli
