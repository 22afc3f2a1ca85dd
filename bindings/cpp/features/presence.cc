#include "protocol/calls/presence.h"

#include <utility>

#include <waggle/agent.h>
#include <waggle/presence.h>

#include "bindings/cpp/agent/subscription_options.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/convert.h"
#include "features/presence/blocking.h"
#include "features/presence/calls.h"
#include "features/presence/checks.h"

namespace waggle {
namespace {

presence::SetCall to_set_call(std::string space, std::vector<presence::Move> moves,
                              const presence::Settings& settings) {
  presence::SetCall call{std::move(space)};
  call.updates.reserve(moves.size());
  for (presence::Move& move : moves) call.updates.push_back({std::move(move)});
  if (settings != presence::Settings{})
    call.settings = std::make_shared<const presence::Settings>(settings);
  return call;
}

}  // namespace

Expected<void> Presence::set(std::string space, presence::Move move,
                             const presence::Settings& settings) {
  return set_many(std::move(space), {std::move(move)}, settings);
}

Expected<void> Presence::set_many(std::string space, std::vector<presence::Move> moves,
                                  const presence::Settings& settings) {
  if (moves.empty()) return {};
  return without_value(
      agent_.call_presence({to_set_call(std::move(space), std::move(moves), settings)}));
}

Expected<void> Presence::predict(std::string space, std::vector<presence::Move> moves,
                                 presence::Prediction prediction,
                                 const presence::Settings& settings) {
  if (moves.empty()) return {};
  presence::SetCall call = to_set_call(std::move(space), std::move(moves), settings);
  call.prediction = std::move(prediction);
  return without_value(agent_.call_presence({std::move(call)}));
}

Expected<std::size_t> Presence::remove(std::string space, std::vector<std::string> entities) {
  if (entities.empty()) return 0;
  return agent_.call_presence({presence::RemoveCall{std::move(space), std::move(entities)}})
      .transform([](const auto& response) -> std::size_t { return response->count; });
}

Expected<presence::Matches> Presence::query(presence::Selector selector, std::size_t nearest) {
  return agent_.call_presence({presence::QueryCall{std::move(selector), nearest}})
      .transform([](const auto& response) { return response->matches; });
}

Expected<presence::Trail> Presence::trail(presence::TrailQuery query) {
  return agent_.call_presence({std::move(query)}).transform([](const auto& response) {
    return response->trail;
  });
}

Expected<void> Presence::watch(std::string name, presence::Selector selector,
                               const SubscriptionOptions& options) {
  if (Status valid = presence::check_name("watch", name); !valid) return failure_of(valid);
  Result<DeliveryOptions> delivery = to_delivery_options(options);
  if (!delivery) return failure_of(delivery);
  return without_value(
      agent_.call_presence({presence::WatchCall{std::move(name), std::move(selector), *delivery}}));
}

Expected<void> Presence::unwatch(std::string name) {
  return without_value(agent_.call_presence({presence::UnwatchCall{std::move(name)}}));
}

Expected<std::shared_ptr<const presence::Response>> SwarmAgent::call_presence(presence::Call call) {
  const presence::CallPtr made = presence::make_call(std::move(call.what));
  auto answer = parts_->ask_for<PresenceDelivery>(PresenceCommand{{}, made}, "a presence call");
  // The core may not have seen the call, for example if it was made in a callback.
  if (auto block = answer ? std::nullopt : presence::block_on_failure(*made))
    (void)parts_->runtime->post(PresenceCommand{{}, presence::make_call(*std::move(block))});
  return std::move(answer).transform(
      [](PresenceDelivery&& done) { return std::move(done.response); });
}

}  // namespace waggle
