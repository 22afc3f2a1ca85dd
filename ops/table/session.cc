// Operations on the agent itself.

#include "ops/op_fields.h"
#include "ops/table/rows.h"
#include "protocol/calls/link.h"

namespace waggle::cli {
namespace {

template <typename AgentCommand>
Status build_plain(Request& request) {
  request.command = AgentCommand{};
  return {};
}

template <SessionControl kControl>
Status build_control(Request& request) {
  request.control = kControl;
  return {};
}

Status build_stop_waiting(Request& request) {
  if (request.arguments.has("call") == request.arguments.has("caller"))
    return wrong(R"(give either "call" or "caller")");
  return build_control<SessionControl::kStopWaiting>(request);
}

}  // namespace

std::vector<Operation> session_rows() {
  return {
      {.name = "delta",
       .summary = "Fetch the changes that the replica is missing",
       .needs_agent = true,
       .build = build_plain<CatchUpCommand>},
      {.name = "status",
       .summary = "Report the agent's connection, cursor and outbox",
       .needs_agent = true,
       .build = build_plain<StatusCommand>},
      {.name = "watch",
       .summary = "Start sending change events",
       .needs_agent = true,
       .streams = true,
       .build = build_control<SessionControl::kWatch>,
       .touches = touches::nothing,
       .switches_events = true},
      {.name = "unwatch",
       .summary = "Stop sending change events",
       .needs_agent = true,
       .build = build_control<SessionControl::kUnwatch>,
       .touches = touches::nothing,
       .switches_events = true},
      {.name = "stop_waiting",
       .summary = "End this agent's waits for a claim, task or message",
       .needs_agent = true,
       .parameters = {{"call", ParameterType::kJson, "",
                       "The id of the waiting call, in JSON lines"},
                      {"caller", ParameterType::kString, "",
                       "All requests for claims and tasks by this caller"}},
       .example = R"({"caller":"worker-1"})",
       .build = build_stop_waiting,
       .touches = touches::nothing},
      {.name = "leave",
       .summary = "Finish pending operations and leave the swarm",
       .needs_agent = true,
       .build = build_control<SessionControl::kLeave>,
       .touches = touches::nothing,
       .ends_session = true},
  };
}

}  // namespace waggle::cli
