// Operations on the agent itself.

#include "base/ids.h"
#include "ops/input/op_fields.h"
#include "ops/table/rows.h"
#include "protocol/calls/link.h"
#include "protocol/calls/writes.h"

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

Status build_refused(Request& request) {
  const Arguments& arguments = request.arguments;
  RefusedCommand command{{}, arguments.natural("number")};
  if (arguments.has("seq")) {
    const auto incarnation = parse_hex_id(arguments.text("incarnation"));
    if (!incarnation) return wrong(R"("incarnation": expected that of the write's result)");
    command.keep = {Incarnation(*incarnation), Seq(arguments.natural("seq"))};
  }
  request.command = command;
  return {};
}

Status build_refused_resend(Request& request) {
  const Arguments& arguments = request.arguments;
  if (arguments.has("number") == arguments.flag("all"))
    return wrong(R"(give either "number" or "all")");
  request.command = RefusedCommand{.request = {}, .resend = arguments.natural("number")};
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
      {.name = "refused_list",
       .summary =
           "List the refused writes that no caller has received, and those lost in a restore",
       .needs_agent = true,
       .build = build_refused},
      {.name = "refused_dismiss",
       .summary = "Remove a refused write from that list",
       .needs_agent = true,
       .parameters =
           {Parameter{"number", ParameterType::kPositive, "", "Its number in the list"}.required()},
       .example = R"({"number":1})",
       .build = build_refused},
      {.name = "refused_resend",
       .summary = "Move writes from that list to the outbox, with their original base and time",
       .effect = Effect::kWrite,
       .needs_agent = true,
       .parameters = {{"number", ParameterType::kPositive, "", "Only this one"},
                      {"all", ParameterType::kFlag, "", "All that can be sent again"}},
       .example = R"({"all":true})",
       .build = build_refused_resend},
      {.name = "refused_keep",
       .summary = "Add a write that was just refused to that list, because its caller is gone",
       .needs_agent = true,
       .parameters =
           {Parameter{"incarnation", ParameterType::kString, "", "From its result"}.required(),
            Parameter{"seq", ParameterType::kPositive, "", "From its result"}.required()},
       .example = R"({"incarnation":"5f3a9c0e1b7d2468","seq":1})",
       .build = build_refused},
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
