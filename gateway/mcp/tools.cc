#include "gateway/mcp/tools.h"

#include <initializer_list>
#include <set>

namespace waggle::gateway::mcp {
namespace {

Tool grouped(std::string_view name, std::string_view description,
             std::initializer_list<std::string_view> actions) {
  Tool tool{name, description, {}};
  for (const std::string_view action : actions) {
    tool.actions.push_back(find_operation(action));
    WAGGLE_CHECK(tool.actions.back() != nullptr, "a tool names an unknown operation");
  }
  return tool;
}

std::vector<Tool> everyday_tools() {
  return {
      grouped("state_read",
              "Read shared state. If `more` is true, list again with the last key as `after`.",
              {"get", "list"}),
      grouped("state_write",
              "Write shared state. Use `if_version` to avoid overwriting another agent's change.",
              {"put", "patch", "delete", "incr", "add", "remove", "append", "group"}),
      grouped("changes",
              "Follow what other agents write. Without `since` it starts with the current state; "
              "then pass each result's `to`.",
              {"changes"}),
      grouped("swarm", "See who is in the swarm, what they have claimed and what is stuck.",
              {"agent_list", "claim_list", "why"}),
      grouped("claim",
              "Lock keys or files. Your claims are renewed until you release them, and your writes "
              "carry "
              "the token automatically.",
              {"claim", "claim_renew", "claim_release", "claim_handover"}),
      grouped("task_read", "Read the shared task queue.", {"task_list", "task_show", "task_wait"}),
      grouped("task_write",
              "Add or work on tasks. A claimed task is yours until you report it done or failed.",
              {"task_add", "task_claim", "task_done", "task_fail", "task_retry", "task_cancel"}),
      grouped("message", "Talk to other agents. Acknowledge each message once you have handled it.",
              {"message_send", "message_receive", "message_ack", "agent_describe"}),
      grouped("proposal_read", "Read proposals and their outcomes.",
              {"proposal_list", "proposal_show"}),
      grouped("proposal_write", "Decide by vote. Set `open_for` long enough for others to answer.",
              {"propose", "vote", "cancel"}),
      grouped("sync", "Reconcile values that agents hold locally: each offers, then one syncs.",
              {"offer", "withdraw", "sync"}),
      grouped("presence_read", "Find entities by position.", {"presence_near"}),
      grouped("presence_write", "Publish the positions of your entities.",
              {"presence_set", "presence_remove"}),
  };
}

// Covers the rest of the table, except administration and the control of event streams.
Tool advanced_tool(const std::vector<Tool>& others) {
  std::set<std::string_view> omitted{"unwatch",          "leave",         "subscribe",
                                     "unsubscribe",      "subscriptions", "presence_unwatch",
                                     "realtime_unwatch", "stop_waiting"};
  for (const Tool& other : others)
    for (const Operation* action : other.actions) omitted.insert(action->name);
  Tool tool{"advanced",
            "Less common operations, such as history, conflicts and other CRDT types. Call with "
            "`describe` first to get an action's arguments.",
            {},
            true};
  for (const Operation& row : operations())
    if (row.effect != Effect::kAdmin && !row.streams && !omitted.contains(row.name))
      tool.actions.push_back(&row);
  return tool;
}

}  // namespace

std::vector<Tool> make_tools(bool read_only) {
  std::vector<Tool> tools = everyday_tools();
  tools.push_back(advanced_tool(tools));
  tools.push_back({"result_read", result_read_operation().summary, {&result_read_operation()}});
  if (!read_only) return tools;
  for (Tool& tool : tools)
    std::erase_if(tool.actions, [](const Operation* row) { return row->effect != Effect::kRead; });
  std::erase_if(tools, [](const Tool& tool) { return tool.actions.empty(); });
  return tools;
}

const Operation& result_read_operation() {
  using enum ParameterType;
  static const Operation kRow{
      .name = "result_read",
      .summary =
          "Continue a `shortened` result: its lists by `page`, or its whole JSON text by `offset`.",
      .parameters = {Parameter{"result_id", kString, "", "From the field `shortened`"}.required(),
                     {"page", kPositive, "", "The `next_page` of the previous page"},
                     {"offset", kNatural, "", "The `next_offset` of the previous part"}}};
  return kRow;
}

std::vector<Parameter> generic_parameters() {
  return {{"arguments", ParameterType::kDocument, "", "The action's arguments"},
          {"describe", ParameterType::kFlag, "", "Return their schema instead of running it"}};
}

std::vector<Parameter> gateway_parameters(const Operation& operation) {
  using enum ParameterType;
  const Parameter limit{"limit", kPositive, "", "Page size; 100 by default"};
  if (operation.paging == Paging::kChanges)
    return {limit, {"wait", kDuration, "", "How long to wait for a change; at most 20s"}};
  if (operation.paged_by_offset)
    return {limit, {"offset", kNatural, "", "The `next_offset` of the previous page"}};
  return {};
}

}  // namespace waggle::gateway::mcp
