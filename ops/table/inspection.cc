// Summaries and pages whose size does not grow with the swarm. The dashboard is built on them.

#include "ops/queries/inspection.h"

#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "features/tasks/task.h"
#include "features/tasks/task_filter.h"
#include "ops/input/op_fields.h"
#include "ops/queries/activity.h"
#include "ops/queries/key_browser.h"
#include "ops/queries/receipt_pages.h"
#include "ops/queries/tasks.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

Status check_inspection(Request& request) {
  if (request.arguments.natural("limit") > kMaxInspectionItems)
    return wrong(fmt::format(R"("limit": expected at most {})", kMaxInspectionItems));
  for (const char* name : {"match", "after", "round", "prefix", "receipt", "subject", "group"})
    if (const std::string text = request.arguments.text(name);
        text.size() > limits::kKeyBytes || !is_utf8(text))
      return wrong(
          fmt::format(R"("{}": expected at most {} bytes of UTF-8)", name, limits::kKeyBytes));
  if (request.arguments.has("task_id")) return check_task_id(request.arguments.text("task_id"));
  return request.arguments.has("agent") ? check_agent_id(request.arguments.text("agent"))
                                        : Status();
}

// The view receives the name of its subject, if it has one, as `match`.
Result<Reply> call_view(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  InspectQuery query{.view = std::string(request.operation->name),
                     .state = arguments.text("node"),
                     .after = arguments.text("after"),
                     .limit = static_cast<std::uint32_t>(arguments.natural("limit"))};
  for (const char* name : {"round", "agent", "task_id", "tree"})
    if (arguments.has(name)) query.match = arguments.text(name);
  if (arguments.flag("history")) query.state = "history";
  auto document = inspect_swarm(executor, query);
  if (!document) return std::unexpected(document.error());
  return Reply{*std::move(document)};
}

Result<Reply> call_task_counts(ClientExecutor& executor, const Request& request) {
  auto counts = inspect_swarm(
      executor, {.view = "task_counts", .state = task_filter_text(request.arguments)});
  if (!counts) return std::unexpected(counts.error());
  return Reply{*std::move(counts)};
}

Result<Reply> call_paged_view(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  InspectQuery query{std::string(request.operation->name), arguments.text("match"),
                     arguments.text("state"), arguments.text("after")};
  // Only "task_page" has these.
  if (arguments.has("search") || arguments.has("order") || arguments.has("group")) {
    query.view = "task_search";
    query.state = task_filter_text(arguments);
    if (const auto valid = read_task_filter(query.state); !valid)
      return std::unexpected(valid.error());
  }
  Result<ViewPage> page = read_view(executor, std::move(query), arguments.natural("limit"));
  if (!page) return std::unexpected(page.error());
  Reply reply{};
  reply.body.set("items", std::move(page->items));
  if (!page->next.empty()) reply.body.set("next", page->next);
  return reply;
}

Result<Reply> call_why(ClientExecutor& executor, const Request& request) {
  constexpr std::int64_t kSwarmMinAgeMillis = 30'000;
  const Arguments& arguments = request.arguments;
  std::int64_t min_age = arguments.has("subject") ? 0 : kSwarmMinAgeMillis;
  if (arguments.has("min_age")) min_age = arguments.millis("min_age");
  // By the next request, the coordinator knows whose connections have closed.
  if (const auto probed = inspect_swarm(executor, {.view = "probe_holders"}); !probed)
    return std::unexpected(probed.error());
  auto document = inspect_swarm(
      executor,
      {.view = "why", .match = arguments.text("subject"), .after = std::to_string(min_age)});
  if (!document) return std::unexpected(document.error());
  return Reply{*std::move(document)};
}

Parameter page_start_parameter() {
  return {"after", ParameterType::kString, "", "The `next` of the previous page"};
}

Parameter page_size_parameter() {
  return Parameter{"limit", ParameterType::kPositive, "--limit N", "Page size, at most 200"}
      .defaults_to(50);
}

Operation paged_view_row(std::string_view name, std::string_view summary,
                         Footprint (*touched)(const Request&),
                         std::vector<std::string> states = {}) {
  Operation row{.name = name,
                .summary = summary,
                .parameters = {{"match", ParameterType::kString, "--match TEXT",
                                "Only ids or keys that contain this text"},
                               page_start_parameter(),
                               page_size_parameter()},
                .build = check_inspection,
                .call = call_paged_view,
                .touches = touched};
  if (!states.empty())
    row.parameters.push_back(
        Parameter{"state", ParameterType::kString, "--state", "Only items in this state"}.one_of(
            std::move(states)));
  return row;
}

Operation task_page_row() {
  Operation row =
      paged_view_row("task_page", "List a page of tasks, without their bodies", touches::tasks,
                     {"active", "ready", "held", "waits", "later", "dead", "ended"});
  row.parameters.emplace_back("search", ParameterType::kString, "",
                              "Only tasks whose id or title contains this text, in any case");
  row.parameters.push_back(
      Parameter{"order", ParameterType::kString, "",
                "Which come first; without it or `search`, tasks are sorted by id"}
          .one_of({"oldest", "newest"}));
  row.parameters.emplace_back("group", ParameterType::kString, "", "Only tasks of this group");
  return row;
}

Operation agent_page_row() {
  Operation row = paged_view_row("agent_page", "List a page of agents, the least healthy first",
                                 touches::summary, {"healthy", "degraded", "critical", "failed"});
  row.command = "agent health";
  row.cli_help =
      "Includes agents that disappeared without leaving in the last ten minutes.\n"
      "With the address of a relay, --match lists that relay's agents.";
  return row;
}

}  // namespace

std::vector<Operation> inspection_rows() {
  using enum ParameterType;
  const Parameter agent = Parameter{"agent", kString, "", "Agent id"}.required();
  const Parameter task = Parameter{"task_id", kString, "", "Task id"}.required();
  return {
      {.name = "swarm_summary",
       .summary = "Count the swarm's keys, agents, conflicts and open work",
       .parameters = {{"history", kFlag, "", "Add samples of the last five minutes"}},
       .call = call_view,
       .touches = touches::summary},
      {.name = "why",
       .command = "why",
       .summary = "Explain what is stuck, and what to do",
       .parameters = {{"subject", kString, "TASK|KEY|AGENT", "Only this task, group, key or agent"},
                      {"min_age", kDuration, "--min-age TIME",
                       "Skip shorter waits; 30s without a subject"}},
       .cli_example = "--min-age 5m",
       .cli_help = "Each finding says what is blocked, on whom, since when, and what to do.\n"
                   "Exit codes: 0 with or without findings, 3 no such task, key or agent.",
       .build = check_inspection,
       .call = call_why,
       .touches = touches::summary},
      agent_page_row(),
      {.name = "agent_show",
       .summary = "Show an agent's health, lag and claims",
       .parameters = {agent},
       .example = R"({"agent":"scout"})",
       .build = check_inspection,
       .call = call_view,
       .touches = touches::summary},
      {.name = "agent_history",
       .summary = "List an agent's writes, newest first",
       .parameters = {agent,
                      {"revision", kPositive, "",
                       "Start at this revision, such as a page's `next`"},
                      page_size_parameter()},
       .example = R"({"agent":"scout"})",
       .build = check_inspection,
       .call = call_agent_history,
       .touches = touches::summary},
      paged_view_row("conflict_page", "List a page of parked conflicts, without their values",
                     touches::everything),
      task_page_row(),
      {.name = "task_counts",
       .summary = "Count the open and dead tasks by stage",
       .parameters = {{"group", kString, "", "Only tasks of this group"},
                      {"search", kString, "", "Only tasks whose id or title contains this text"}},
       .build = check_inspection,
       .call = call_task_counts,
       .touches = touches::tasks},
      {.name = "task_links",
       .summary = "Show a task's stage, the tasks that it waits for and those that wait for it",
       .parameters = {task},
       .example = R"({"task_id":"fetch"})",
       .build = check_inspection,
       .call = call_view,
       .touches = touches::tasks},
      {.name = "task_attempts",
       .summary = "List a task's latest attempts, with their workers and times",
       .parameters = {task},
       .example = R"({"task_id":"fetch"})",
       .build = check_inspection,
       .call = call_task_attempts,
       .touches = touches::tasks},
      paged_view_row("claim_page", "List a page of held claims", touches::claims),
      paged_view_row("proposal_page", "List a page of proposals, without their votes",
                     touches::proposals, {"open", "closed"}),
      {.name = "round_list",
       .summary = "List recent sync rounds, newest first",
       .call = call_view,
       .touches = touches::summary,
       .paged_by_offset = true},
      {.name = "round_show",
       .summary = "Show who answered what in a recent round, and the rule that decided",
       .parameters = {{"round", kString, "", "Round id; the latest by default"}},
       .build = check_inspection,
       .call = call_view,
       .touches = touches::summary},
      {.name = "presence_spaces",
       .summary = "List the spaces that have visible entities",
       .call = call_view,
       .touches = touches::summary},
      {.name = "key_page",
       .summary = "List a page of keys and folders, with previews",
       .parameters = {{"prefix", kString, "", "Only keys with this prefix"},
                      {"glob", kString, "",
                       "Match the rest of each key, instead of folding folders"},
                      page_start_parameter(),
                      page_size_parameter()},
       .example = R"({"prefix":"job/"})",
       .build = check_inspection,
       .call = call_key_page,
       .touches = touches::named_keys},
      {.name = "key_history",
       .summary = "List a key's versions, newest first",
       .parameters = {key_parameter(),
                      {"version", kPositive, "", "Start at this version, such as a page's `next`"},
                      {"scan", kFlag, "",
                       "Search the whole log, to find versions before a deletion"},
                      {"values", kFlag, "", "Add the records `before` and `after` the first item"},
                      page_size_parameter()},
       .example = R"({"key":"plan"})",
       .build = check_inspection,
       .call = call_key_history,
       .touches = touches::named_keys},
      paged_view_row("tree_page", "List a page of trees, with their sizes", touches::trees),
      {.name = "node_page",
       .summary = "List a page of a tree's outline, four levels deep, with previews",
       .parameters = {Parameter{"tree", kKey, "", "Name of the tree"}.required(),
                      {"node", kKey, "", "Only the descendants of this node"},
                      page_start_parameter(),
                      page_size_parameter()},
       .example = R"({"tree":"notes"})",
       .build = check_inspection,
       .call = call_view,
       .touches = touches::trees},
      {.name = "receipt_page",
       .summary = "List a page of receipts, without their values: the latest of each key",
       .parameters = {{"key", kKey, "", "List all receipts of this key instead, newest first"},
                      page_start_parameter(),
                      page_size_parameter()},
       .build = check_inspection,
       .call = call_receipt_page,
       .touches = touches::named_keys},
      {.name = "receipt_show",
       .summary = "Show one receipt with its inputs",
       .parameters = {key_parameter(),
                      Parameter{"receipt", kString, "", "The `receipt` of an item of receipt_page"}
                          .required()},
       .example = R"({"key":"route","receipt":"0.0"})",
       .build = check_inspection,
       .call = call_receipt_show,
       .touches = touches::named_keys},
  };
}

}  // namespace waggle::cli
