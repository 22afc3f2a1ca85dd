// Turns an agent's real-time deliveries into the replies and events of an AgentExecutor.

#include "ops/agent_events.h"
#include "ops/agent_executor.h"
#include "ops/realtime/realtime_json.h"

namespace waggle::cli {

void AgentExecutor::on(const RealtimeDelivery& delivery) {
  if (!delivery.request) return emit(realtime_event_json(*delivery.response));
  const OpenRequest* const request = open_.find(delivery.request);
  if (request == nullptr) return;
  reply(delivery.request,
        realtime_reply(event_json(request->operation->name, request->id), *delivery.response));
}

}  // namespace waggle::cli
