#include "gateway/mcp/tools.h"

#include <algorithm>
#include <initializer_list>
#include <set>

namespace waggle::gateway::mcp {
namespace {

Tool grouped(std::string_view name, std::string_view description,
             std::initializer_list<std::string_view> usage) {
  Tool tool{name, description, {}, false, usage};
  for (const std::string_view line : usage) {
    tool.actions.push_back(find_operation(line.substr(0, line.find('('))));
    WAGGLE_CHECK(tool.actions.back() != nullptr, "a tool names an unknown operation");
  }
  return tool;
}

// Every conversation pays for these words, so they name only the usual arguments.
std::vector<Tool> everyday_tools() {
  return {
      grouped("state_read", "Read shared state.",
              {"get(key|keys)", "list(glob?): if `more`, pass the last key as `after`"}),
      grouped(
          "state_write", "Write shared state. `if_version` avoids overwriting others' changes.",
          {"put(key,value)", "patch(key,patch): JSON merge patch", "delete(key)",
           "incr(key,amount?)", "add(key,elements): to a set", "remove(key,elements)",
           "append(key,text|elements)", "group(entries): atomic; entries are calls with `action`"}),
      grouped("changes", "Follow others' writes.",
              {"changes(since?,prefix?,wait?): `since` is the last `to`"}),
      grouped("swarm", "Inspect the team.",
              {"agent_list()", "claim_list()", "why(subject?): what is stuck"}),
      grouped(
          "claim",
          "Lock files (`path`, from the repository root) or state keys (`pattern`). Both allow *.",
          {"claim(path|pattern,wait?)", "claim_renew(path|pattern|task_id,token)",
           "claim_release(path|pattern|task_id,token)", "claim_handover(path|pattern,token,to)"}),
      grouped("task_read", "Read tasks.",
              {"task_list(all?,stage?,title?)", "task_show(task_id)",
               "task_wait(task_id): for results"}),
      grouped("task_write", "Add or do tasks. Report each claimed task done or failed.",
              {"task_add(title,body?,needs?,after?): needs capabilities, after task ids",
               "task_claim(can?,wait?): the next ready one", "task_done(task_id,token,result?)",
               "task_fail(task_id,token,why?,throttled?)", "task_retry(task_id)",
               "task_cancel(task_id)"}),
      grouped("message", "Talk to agents.",
              {"message_send(to|all|capability|reply_to,body)", "message_receive(wait?)",
               "message_ack(message_id): once handled",
               "agent_describe(role?,capabilities?,status?): yourself"}),
      grouped("proposal_read", "Read proposals.",
              {"proposal_list(all?)", "proposal_show(proposal_id)"}),
      grouped("proposal_write", "Decide by vote.",
              {"propose(title,options?,open_for?): open 30s by default",
               "vote(proposal_id,vote): for, against, abstain or the options you accept; "
               "order counts only with method runoff",
               "cancel(proposal_id)"}),
      grouped("sync", "Merge local values: each offers, one syncs.",
              {"offer(key,value,total?)", "withdraw(key)", "sync(keys|all)"}),
      grouped("presence_read", "Find nearby entities.", {"presence_near(space,at?,radius?,k?)"}),
      grouped("presence_write", "Publish positions.",
              {"presence_set(space,entity,at)", "presence_remove(space,entity)"}),
  };
}

// Covers the rest of the table, except administration and the control of event streams.
Tool advanced_tool(const std::vector<Tool>& others) {
  std::set<std::string_view> omitted{"unwatch",          "leave",         "subscribe",
                                     "unsubscribe",      "subscriptions", "presence_unwatch",
                                     "realtime_unwatch", "stop_waiting",  "refused_list",
                                     "refused_dismiss",  "refused_keep",  "refused_resend"};
  for (const Tool& other : others)
    for (const Operation* action : other.actions) omitted.insert(action->name);
  Tool tool{
      "advanced", "History, conflicts, trees, CRDTs and more. Use `describe` first.", {}, true};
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

const Tool* tool_with(std::string_view action) {
  static const std::vector<Tool> kAllTools = make_tools(/*read_only=*/false);
  for (const Tool& tool : kAllTools)
    if (std::ranges::count(tool.actions, action, &Operation::name) > 0) return &tool;
  return nullptr;
}

const Operation& result_read_operation() {
  using enum ParameterType;
  static const Operation kRow{
      .name = "result_read",
      .summary = "Continue a `shortened` result: lists by `page`, or all its JSON by `offset`.",
      .parameters = {Parameter{"result_id", kString, "", "From the field `shortened`"}.required(),
                     {"page", kPositive, "", "The `next_page` of the previous page"},
                     {"offset", kNatural, "", "The `next_offset` of the previous part"}}};
  return kRow;
}

std::vector<Parameter> own_parameters(const Tool& tool) {
  std::vector<Parameter> own{{"describe", ParameterType::kFlag, "", "Help only"}};
  if (tool.is_generic) own.emplace_back("arguments", ParameterType::kDocument, "", "Of the action");
  return own;
}

std::vector<Parameter> action_parameters(const Operation& action) {
  std::vector<Parameter> parameters = action.parameters;
  // A model cannot upload, so it has no stubs. Each call is a caller of its own. Only a worker
  // loop, which always releases its task, has a use for the last three.
  std::erase_if(parameters, [](const Parameter& one) {
    return one.is_cli_only || one.name == "stub" || one.name == "caller" || one.name == "final" ||
           one.name == "keep_place" || one.name == "batch" || one.name == "ahead" ||
           one.name == "survive_rejoin";
  });
  for (const Parameter& added : gateway_parameters(action)) {
    std::erase_if(parameters, [&](const Parameter& one) { return one.name == added.name; });
    parameters.push_back(added);
  }
  if (action.names_claim)
    parameters.emplace_back("task_id", ParameterType::kString, "", "A task instead of keys");
  return parameters;
}

bool has_parameter(const Operation& operation, std::string_view name) {
  return std::ranges::count(operation.parameters, name, &Parameter::name) > 0;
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
