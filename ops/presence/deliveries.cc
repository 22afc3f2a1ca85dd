// Turns an agent's presence deliveries into the replies and events of an AgentExecutor.

#include <utility>

#include "features/realtime/calls.h"
#include "ops/agent_events.h"
#include "ops/agent_executor.h"
#include "ops/presence/presence_json.h"

namespace waggle::cli {

void AgentExecutor::on(const PresenceDelivery& delivery) {
  for (const presence::WatchEvent& event : delivery.response->events)
    emit(presence_event_json(event));
  const OpenRequest* const request = open_.find(delivery.request);
  if (request == nullptr) return;
  Result<Json> body = request->operation->presence_reply(request->arguments, *delivery.response);
  if (!body) return reply(delivery.request, error_reply(body.error(), request->id));
  Reply answer{event_json(request->operation->name, request->id)};
  answer.body.add_all(*std::move(body));
  reply(delivery.request, answer);
}

void AgentExecutor::pace_watches() {
  const bool backlogged = callbacks_.is_backlogged && callbacks_.is_backlogged();
  if (backlogged != watches_paused_ && runtime_ &&
      runtime_->post(realtime::command({{}, realtime::PauseCall{backlogged}})) &&
      runtime_->post(PresenceCommand{{}, presence::make_call(presence::PauseCall{backlogged})}))
    watches_paused_ = backlogged;
}

}  // namespace waggle::cli
