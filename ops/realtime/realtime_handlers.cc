#include "ops/realtime/realtime_handlers.h"

#include <algorithm>
#include <utility>

#include "features/realtime/checks.h"
#include "features/realtime/packets.h"
#include "ops/client_executor.h"
#include "ops/op_fields.h"
#include "ops/presence/values.h"
#include "ops/realtime/realtime_json.h"
#include "protocol/messages/realtime.h"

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

Status build_update(Request& request, UpdateKind kind) {
  const Arguments& arguments = request.arguments;
  realtime::Update update{.kind = kind,
                          .key = arguments.text("key"),
                          .conflict = arguments.natural("conflict"),
                          .tick = arguments.natural("tick"),
                          .view_tick = number_from(arguments, "view_tick").value_or(0)};
  if (kind == UpdateKind::kSet || kind == UpdateKind::kInput) {
    Result<std::string> data = data_from(arguments);
    if (!data) return std::unexpected(data.error());
    update.data = *std::move(data);
  }
  const auto mark = mark_from(arguments);
  if (!mark) return std::unexpected(mark.error());
  update.predicted = *mark;
  if (arguments.has("expected_version"))
    update.expected_version = arguments.natural("expected_version");
  if (arguments.has("strategy"))
    update.strategy = static_cast<realtime::Strategy>(
        std::ranges::find(kRealtimeStrategies, arguments.text("strategy")) -
        kRealtimeStrategies.begin());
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
  if ((executor.client().welcome().features & kFeatureRealtime) == 0)
    return std::unexpected(realtime::unsupported_error());
  if (update.predicted && (executor.client().welcome().features & kFeatureRealtimePredictions) == 0)
    return std::unexpected(realtime::unsupported_prediction_error());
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

}  // namespace

Status build_realtime_set(Request& request) {
  return build_update(request, UpdateKind::kSet);
}

Status build_realtime_remove(Request& request) {
  return build_update(request, UpdateKind::kRemove);
}

Status build_realtime_input(Request& request) {
  return build_update(request, UpdateKind::kInput);
}

Status build_realtime_resolve(Request& request) {
  return build_update(request, UpdateKind::kResolve);
}

Status build_realtime_snapshot(Request& request) {
  return build_update(request, UpdateKind::kSnapshot);
}

Status build_realtime_watch(Request& request) {
  return set_realtime_command(request,
                              realtime::JoinCall{.rate = request.arguments.natural("rate")});
}

Status build_realtime_unwatch(Request& request) {
  return set_realtime_command(request, realtime::LeaveCall{});
}

Status build_realtime_view(Request& request) {
  return set_realtime_command(request, realtime::ViewCall{});
}

Result<Reply> call_realtime(ClientExecutor& executor, const Request& request) {
  const realtime::Call& call = *get_as<RealtimeCommand>(*request.command).call;
  Result<realtime::UpdateReply> reply =
      ask_realtime(executor, call.category, std::get<realtime::Update>(call.what));
  if (!reply) return std::unexpected(reply.error());
  if (reply->snapshot) return realtime_reply({}, {*std::move(reply->snapshot)});
  return realtime_reply({}, {std::move(reply->answer)});
}

}  // namespace waggle::cli
