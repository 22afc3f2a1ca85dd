#include "protocol/calls/realtime.h"

#include <utility>

#include <waggle/agent.h>
#include <waggle/realtime.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/synchronizer/simulations.h"
#include "features/realtime/calls.h"

namespace waggle {
namespace {

template <typename Wanted>
Expected<Wanted> response_as(const Expected<std::shared_ptr<const realtime::Response>>& response) {
  if (!response) return std::unexpected(response.error());
  if constexpr (std::is_void_v<Wanted>) {
    return {};
  } else {
    if (const auto* answer = std::get_if<realtime::Answer>(&(*response)->what);
        answer != nullptr && !answer->ok())
      return std::unexpected(Failure{.code = answer->code,
                                     .text = answer->text,
                                     .update = std::make_shared<realtime::Answer>(*answer)});
    if (const auto* wanted = std::get_if<Wanted>(&(*response)->what)) return *wanted;
    return failure(StatusCode::kRejected, "a snapshot is not an update; call snapshot()");
  }
}

}  // namespace

Expected<void> Realtime::join(realtime::Simulation simulation, std::uint64_t rate) {
  return response_as<void>(agent_.call_realtime(
      {category_, realtime::JoinCall{guard_callbacks(std::move(simulation)), rate}}));
}

Expected<void> Realtime::leave() {
  return response_as<void>(agent_.call_realtime({category_, realtime::LeaveCall{}}));
}

Expected<void> Realtime::send(realtime::Update update, OnAnswer on_answer) {
  realtime::Call call{category_, std::move(update)};
  if (Status valid = realtime::check_call(call); !valid) return failure_of(valid);
  return agent_.post_realtime(std::move(call), [done = std::move(on_answer)](const auto& response) {
    if (done) done(response_as<realtime::Answer>(response));
  });
}

Expected<void> Realtime::input(std::string key, std::string data, OnAnswer on_answer) {
  return send({realtime::UpdateKind::kInput, std::move(key), std::move(data)},
              std::move(on_answer));
}

Expected<realtime::Answer> Realtime::apply(realtime::Update update) {
  return response_as<realtime::Answer>(agent_.call_realtime({category_, std::move(update)}));
}

Expected<realtime::View> Realtime::view() {
  return response_as<realtime::View>(agent_.call_realtime({category_, realtime::ViewCall{}}));
}

Expected<realtime::Snapshot> Realtime::snapshot() {
  return response_as<realtime::Snapshot>(
      agent_.call_realtime({category_, realtime::Update{realtime::UpdateKind::kSnapshot}}));
}

SwarmAgent::RealtimeResult SwarmAgent::call_realtime(realtime::Call call) {
  return parts_->ask_for<RealtimeDelivery>(realtime::command(std::move(call)), "a real-time call")
      .transform([](RealtimeDelivery&& done) { return std::move(done.response); });
}

Expected<void> SwarmAgent::post_realtime(realtime::Call call,
                                         std::function<void(const RealtimeResult&)> done) {
  const RequestId request = parts_->runtime->next_request();
  parts_->desk->expect(request, [done = std::move(done)](const Delivery& answer) {
    if (const auto* refused = get_if<CommandFailed>(&answer))
      return done(std::unexpected(to_failure(refused->error)));
    done(get_as<RealtimeDelivery>(answer).response);
  });
  if (parts_->runtime->post(realtime::command(std::move(call), request))) return {};
  return parts_->desk->refuse(request);
}

}  // namespace waggle
