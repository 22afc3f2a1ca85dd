// Operations on the agent itself.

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
       .touches = touches::nothing},
      {.name = "unwatch",
       .summary = "Stop sending change events",
       .needs_agent = true,
       .build = build_control<SessionControl::kUnwatch>,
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
