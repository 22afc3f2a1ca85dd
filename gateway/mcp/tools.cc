#include "gateway/mcp/tools.h"

#include <algorithm>
#include <initializer_list>
#include <set>

#include "base/check.h"

namespace waggle::cli::mcp {
namespace {

Tool grouped(std::string_view name, std::string_view description,
             std::initializer_list<std::string_view> actions, std::string_view outputs) {
  Tool tool{name, description, {}, *parse_json(outputs)};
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
              {"get", "list"},
              R"({"exists":"boolean","version":"integer","records":"array","more":"boolean"})"),
      grouped("state_write",
              "Write shared state. Use `if_version` to avoid overwriting another agent's change.",
              {"put", "patch", "delete", "incr", "add", "remove", "append", "group"},
              R"({"revision":"integer","changed":"boolean"})"),
      grouped("changes",
              "Follow what other agents write. Start with the `at` of a state_read as `since`, "
              "then pass each result's `to`.",
              {"changes"}, R"({"to":"string","changes":"array","more":"boolean"})"),
      grouped("swarm", "See who is in the swarm and what they have claimed.",
              {"agent_list", "claim_list"}, R"({"agents":"array","claims":"array"})"),
      grouped("claim",
              "Lock keys. Your claims are renewed until you release them, and your writes carry "
              "the token automatically.",
              {"claim", "claim_renew", "claim_release", "claim_handover"},
              R"({"pattern":"string","token":"integer"})"),
      grouped("task_read", "Read the shared task queue.", {"task_list", "task_show"},
              R"({"tasks":"array","state":"string"})"),
      grouped("task_write",
              "Add or work on tasks. A claimed task is yours until you report it done or failed.",
              {"task_add", "task_claim", "task_done", "task_fail", "task_retry", "task_cancel"},
              R"({"task_id":"string","task":"object"})"),
      grouped("proposal_read", "Read proposals and their outcomes.",
              {"proposal_list", "proposal_show"}, R"({"proposals":"array","state":"string"})"),
      grouped("proposal_write", "Decide by vote. Set `open_for` long enough for others to answer.",
              {"propose", "vote", "cancel"}, R"({"proposal_id":"string"})"),
      grouped("sync", "Reconcile values that agents hold locally: each offers, then one syncs.",
              {"offer", "withdraw", "sync"}, R"({"outcome":"string","keys":"array"})"),
      grouped("presence_read", "Find entities by position.", {"presence_near"},
              R"({"entities":"array"})"),
      grouped("presence_write", "Publish the positions of your entities.",
              {"presence_set", "presence_remove"}, R"({"updated":"integer","removed":"integer"})"),
  };
}

// Covers the rest of the table, except administration and the control of event streams.
Tool advanced_tool(const std::vector<Tool>& others) {
  std::set<std::string_view> omitted{"unwatch",         "leave",         "subscribe",
                                     "unsubscribe",     "subscriptions", "presence_unwatch",
                                     "realtime_unwatch"};
  for (const Tool& other : others)
    for (const Operation* action : other.actions) omitted.insert(action->name);
  Tool tool{"advanced",
            "Less common operations, such as history, conflicts and other CRDT types. Call with "
            "`describe` first to get an action's arguments.",
            {},
            Json::Object{},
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
  if (!read_only) return tools;
  for (Tool& tool : tools)
    std::erase_if(tool.actions, [](const Operation* row) { return row->effect != Effect::kRead; });
  std::erase_if(tools, [](const Tool& tool) { return tool.actions.empty(); });
  return tools;
}

std::vector<Parameter> gateway_parameters(const Operation& operation) {
  using enum ParameterType;
  const Parameter limit{"limit", kPositive, "", "Page size; 100 by default"};
  if (operation.name == "changes")
    return {limit, {"wait", kDuration, "", "How long to wait for a change; at most 20s"}};
  if (operation.name.ends_with("_list"))
    return {limit, {"offset", kNatural, "", "The `next_offset` of the previous page"}};
  return {};
}

}  // namespace waggle::cli::mcp
