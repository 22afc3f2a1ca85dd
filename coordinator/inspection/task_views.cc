// Pages of tasks, their trees and their groups. Only "task_list" has bodies.

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/limits.h"
#include "base/overload.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "coordinator/inspection/views.h"
#include "features/tasks/limits.h"
#include "features/tasks/task_filter.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kTasksPerScan = 4096;
constexpr std::size_t kShownFailureBytes = 200;

bool is_readable(const Context& context, const Key& key) {
  return context.swarm.filter.may_read(*context.reader.rights, key, nullptr);
}

std::string_view stage_of(const Context& context, const Task& task) {
  if (task.state != TaskState::kOpen) return to_text(task.state);
  if (context.swarm.tasks.is_in_cancelled_tree(task.id)) return to_text(TaskState::kCancelled);
  return context.swarm.tasks.queue().slots().at(task.id).stage(context.step.now());
}

// Why a ready task cannot start: "over_budget", "paused" or "throttled". Otherwise empty.
std::string_view held_back_stage(const Context& context, const Task& task) {
  if (stage_of(context, task) != "ready") return {};
  if (context.swarm.tasks.queue().slots().at(task.id).task.halted) return "over_budget";
  if (task.group.empty()) return {};
  const TaskQueue::Group& group = context.swarm.tasks.queue().groups().at(task.group);
  return group.held_back(context.step.now()) ? group.state(context.step.now()) : "";
}

Document with_group_state(const Context& context, const Task& task, Document item) {
  if (const std::string_view stage = held_back_stage(context, task); !stage.empty())
    item["held_back"] = text(stage);
  return item;
}

Document group_item(const Context& context, const std::string& name) {
  const auto& groups = context.swarm.tasks.queue().groups();
  const GroupSettings settings = context.swarm.tasks.queue().settings_of(name);
  const TaskQueue::Group without_tasks{.settings = settings, .opens_at = settings.paused_until};
  const TaskQueue::Group& group = groups.contains(name) ? groups.at(name) : without_tasks;
  const Instant now = context.step.now();
  Document item{{"group", text(name)},
                {"state", text(group.state(now))},
                {"running", count(group.held)},
                {"waiting", count(group.limits.size() - group.held)},
                {"rates", json_texts(group.rate_texts())}};
  if (group.concurrency().count < limits::kAnyConcurrency)
    item["concurrency"] = count(group.concurrency().count);
  if (settings.concurrency > 0 || !settings.rates.empty()) item["limited"] = true;
  if (group.opens_at != Instant::never() && group.opens_at > now)
    item["next_start_at"] = json_number(context.step.wall_millis() + (group.opens_at - now).count);
  return item;
}

std::string stored_task(const Context& context, const std::string& id) {
  return register_of(context.swarm.ledger.find(task_key(id)).get()).value_or(Register{}).bytes;
}

// Nothing if there is no such task, or the reader may not see it.
std::optional<Task> visible_task(const Context& context, const std::string& id) {
  return is_readable(context, task_key(id)) ? context.swarm.tasks.find(id) : std::nullopt;
}

const Claim* visible_claim(const Context& context, const Task& task) {
  const Claim* claim = context.swarm.claims.table().find(task_key(task.id).value());
  return claim != nullptr && may_see_claim(context, claim->pattern) ? claim : nullptr;
}

Document task_item(const Context& context, const Task& task) {
  Document item{{"id", text(task.id)},
                {"title", text(task.title)},
                {"state", text(stage_of(context, task))},
                {"added_at", json_number(task.added_wall_millis)}};
  if (task.priority != 0) item["priority"] = json_number(task.priority);
  if (task.attempts != 0) item["attempts"] = count(task.attempts);
  if (!task.group.empty()) item["group"] = text(task.group);
  if (!task.parent.empty()) item["parent"] = text(task.parent);
  if (!task.failures.empty() && task.state != TaskState::kDone)
    item["why"] = text(beginning_of(task.failures.back().why, kShownFailureBytes));
  if (const Claim* claim = visible_claim(context, task)) {
    item["holder"] = holder_name(*claim);
    item["agent"] = text(holding_agent(*claim));
  }
  return with_group_state(context, task, std::move(item));
}

std::optional<Document> find_task_item(const Context& context, const std::string& id) {
  const std::optional<Task> task = visible_task(context, id);
  return task ? std::optional(task_item(context, *task)) : std::nullopt;
}

std::optional<Document> task_item_in_state(const Context& context, const std::string& id,
                                           const Change& /*change*/) {
  const auto& active = context.swarm.tasks.active();
  const auto task = active.find(id);
  const bool wanted =
      task == active.end()
          ? context.wants_state("ended")
          : context.wants_state("active") || context.wants_state(stage_of(context, task->second));
  return wanted ? find_task_item(context, id) : std::nullopt;
}

// The document is a string, because its body may already be nested as deeply as JSON allows.
Document listed_task(const Context& context, const Task& task, bool bodies) {
  Document item{{"id", text(task.id)},
                {"version", count(context.swarm.ledger.find(task_key(task.id))->version.value())},
                {"stage", text(stage_of(context, task))},
                {"document", text(bodies ? stored_task(context, task.id) : to_brief_json(task))}};
  if (const Claim* claim = visible_claim(context, task); claim != nullptr && !claim->stopping) {
    item["holder"] = text(shown_name(claim->holder.agent));
    if (!claim->label.empty()) item["label"] = text(claim->label);
    item["token"] = count(claim->token.value());
  }
  return with_group_state(context, task, std::move(item));
}

bool passes_filter(const Context& context, const TaskFilter& filter, const Task& task) {
  if (filter.matches(task, stage_of(context, task))) return true;
  const std::string_view held_back = held_back_stage(context, task);
  return !held_back.empty() && filter.matches(task, held_back);
}

// A position names the last task examined: the revision that added it, which in the order of
// priority follows its priority and a slash.
Result<TaskTable::Rank> parse_task_position(std::string_view text) {
  const std::size_t slash = text.find('/');
  const bool ranked = slash != std::string_view::npos;
  const auto priority = ranked ? parse_number<std::int32_t>(text.substr(0, slash)) : 0;
  const auto added = parse_number<std::uint64_t>(ranked ? text.substr(slash + 1) : text);
  if (priority && added) return TaskTable::Rank(-std::int64_t{*priority}, Revision(*added));
  if (text.empty()) return TaskTable::Rank(INT64_MIN, Revision());
  return failed(Code::kRejected, R"("after" must be the "next" of the previous page)");
}

// `state` is a TaskFilter.
Result<Document> filtered_tasks(Context& context, bool as_documents) {
  const Result<TaskFilter> filter = read_task_filter(context.query.state);
  if (!filter) return std::unexpected(filter.error());
  const Result<TaskTable::Rank> after = parse_task_position(context.query.after);
  if (!after) return std::unexpected(after.error());
  const TaskTable& tasks = context.swarm.tasks;
  const bool wants_ended = filter->wants_stage("done") || filter->wants_stage("cancelled");
  const auto& by_age = tasks.by_age();
  using Aged = std::pair<const Revision, std::string>;
  const Overload id_of{
      [](const Aged& entry) -> const std::string& { return entry.second; },
      [&](const TaskTable::Rank& rank) -> const std::string& { return by_age.at(rank.second); }};
  const Overload position_of{[](const Aged& entry) { return std::to_string(entry.first.value()); },
                             [](const TaskTable::Rank& rank) {
                               return fmt::format("{}/{}", -rank.first, rank.second.value());
                             }};
  const auto scan = [&](auto at, const auto& end) {
    Json::Array items;
    for (std::size_t bytes = 0; at != end; ++at) {
      if (items.size() == context.limit() || bytes > limits::kChunkBytes ||
          ++context.scanned > kTasksPerScan)
        return page(std::move(items), position_of(*std::prev(at)));
      const std::string& id = id_of(*at);
      if (!context.wants_name(id) || (!wants_ended && !tasks.active().contains(id))) continue;
      const std::optional<Task> task = visible_task(context, id);
      if (!task) continue;
      bytes += stored_task(context, id).size();
      if (passes_filter(context, *filter, *task))
        append(items, as_documents ? listed_task(context, *task, filter->bodies)
                                   : task_item(context, *task));
    }
    return page(std::move(items), "");
  };
  if (const auto& ranks = tasks.by_priority(!wants_ended); filter->by_priority)
    return scan(ranks.upper_bound(*after), ranks.end());
  const Revision last = after->second;
  if (!filter->newest_first) return scan(by_age.upper_bound(last), by_age.end());
  return scan(std::make_reverse_iterator(last ? by_age.lower_bound(last) : by_age.end()),
              by_age.rend());
}

Result<Task> named_task(const Context& context) {
  const std::string& id = context.query.match;
  if (const Violation denial = context.swarm.filter.check_read(context.reader, task_key(id)))
    return failed(Code::kDenied, *denial);
  std::optional<Task> task = visible_task(context, id);
  if (!task)
    return failed(Code::kNotFound, fmt::format("there is no task '{}'", printable(id, 64)));
  return *std::move(task);
}

Document tree_item(const Context& context, const Task& task, std::size_t depth) {
  const TaskNode* const node = context.swarm.tasks.trees().find(task.id);
  Json::Array runs = attempts_json(task);
  for (Json& run : runs) run.erase("output");
  if (const Claim* claim = visible_claim(context, task); claim != nullptr && !claim->stopping)
    runs.push_back(Json::object({{"worker", holding_agent(*claim)},
                                 {"outcome", "held"},
                                 {"started_ms", claim->started_wall_millis}}));
  Document item = task_item(context, task);
  item["depth"] = count(depth);
  item["runs"] = std::move(runs);
  item["cost"] = amount_json(task.cost);
  item["spent"] = amount_json(node != nullptr ? node->spent : task.cost);
  item["tasks"] = count(node != nullptr ? node->tasks : 1);
  if (task.budget) item["budget"] = amount_json(*task.budget);
  if (task.ended_wall_millis > 0) item["ended_at"] = json_number(task.ended_wall_millis);
  if (task.tree_cancelled) item["tree_cancelled"] = true;
  if (task.deleted_tasks > 0) item["deleted_tasks"] = count(task.deleted_tasks);
  if (task.result || !member_text(stored_task(context, task.id), "result_detached").empty())
    item["has_result"] = true;
  return item;
}

// The first child of `node` that was added after `after`, or else what follows `node` below `top`.
const TaskNode* next_in_tree(const TaskNode& top, const TaskNode* node, Revision after = {}) {
  for (;; after = std::exchange(node, node->parent)->added) {
    if (const auto child = node->children.upper_bound(after); child != node->children.end())
      return child->second;
    if (node == &top) return nullptr;
  }
}

// A position in a tree lists how many revisions each task was added after its parent, so it stays
// valid if those tasks are deleted.
std::string tree_position(const TaskNode& top, const TaskNode& node) {
  if (&node == &top) return "0";
  return fmt::format("{}.{}", tree_position(top, *node.parent),
                     node.added.value() - node.parent->added.value());
}

const TaskNode* next_after_position(const TaskNode& top, std::string_view position) {
  const TaskNode* node = &top;
  for (const auto part : position | std::views::split('.') | std::views::drop(1)) {
    const Revision added(node->added.value() +
                         parse_number<std::uint64_t>(std::string_view(part)).value_or(0));
    const auto child = node->children.find(added);
    if (child == node->children.end()) return next_in_tree(top, node, added);
    node = child->second;
  }
  return next_in_tree(top, node);
}

}  // namespace

Result<Document> task_page(Context& context) {
  return record_page(context, kTaskKeys, task_item_in_state);
}

Result<Document> task_search(Context& context) {
  return filtered_tasks(context, /*as_documents=*/false);
}

Result<Document> task_list(Context& context) {
  return filtered_tasks(context, /*as_documents=*/true);
}

// `match` is the task. Only unfinished tasks count as dependents.
Result<Document> task_links(Context& context) {
  const std::string& id = context.query.match;
  const Result<Task> task = named_task(context);
  if (!task) return std::unexpected(task.error());
  Json::Array after;
  for (const std::string& other : task->after)
    if (auto item = find_task_item(context, other)) append(after, *std::move(item));
  Json::Array dependents;
  std::uint64_t dependent_count = 0;
  for (const auto& [other, waiting] : context.swarm.tasks.active()) {
    if (!waiting.after.contains(id) || !is_readable(context, task_key(other))) continue;
    if (++dependent_count > kRelatedItems) continue;
    if (auto item = find_task_item(context, other)) append(dependents, *std::move(item));
  }
  context.scanned += task->after.size() + dependent_count;
  return with_group_state(context, *task,
                          {{"stage", text(stage_of(context, *task))},
                           {"after", {std::move(after)}},
                           {"dependents", {std::move(dependents)}},
                           {"dependent_count", count(dependent_count)},
                           {"tree_open", context.swarm.tasks.has_open_tree(id)}});
}

Result<Document> task_groups(Context& context) {
  const TaskQueue& queue = context.swarm.tasks.queue();
  std::set<std::string> names;
  for (const auto& [name, settings] : queue.settings()) names.insert(name);
  for (const auto& [name, group] : queue.groups()) names.insert(name);
  context.scanned += names.size();
  Json::Array items;
  std::string_view last;
  for (const std::string& name : names) {
    if (name <= context.query.after || !is_readable(context, task_group_key(name))) continue;
    if (items.size() == context.limit()) return page(std::move(items), last);
    append(items, group_item(context, name));
    last = name;
  }
  return page(std::move(items), "");
}

// `state` is a TaskFilter.
Result<Document> task_counts(Context& context) {
  const Result<TaskFilter> filter =
      read_task_filter(context.query.state.empty() ? "{}" : context.query.state);
  if (!filter) return std::unexpected(filter.error());
  const TaskTable& tasks = context.swarm.tasks;
  const bool reads_all = context.reader.rights->covers(Act::kRead, task_key("*").value());
  std::map<std::string_view, std::uint64_t> counts{
      {"waits", 0}, {"ready", 0}, {"held", 0}, {"later", 0}, {"dead", 0}};
  // Both maps are sorted by id, and each active task has a slot.
  auto slot = tasks.queue().slots().begin();
  for (const auto& [id, task] : tasks.active()) {
    while (slot->first != id) ++slot;
    if (const std::string_view stage = slot->second.stage(context.step.now());
        filter->matches(task, stage) && (reads_all || is_readable(context, task_key(id))))
      ++counts[stage];
  }
  context.scanned += tasks.queue().size() / kTasksPerScannedItem;
  Document document;
  if (!reads_all) document["restricted"] = true;
  for (const auto& [stage, number] : counts) document.emplace(stage, count(number));
  return document;
}

// `match` is the task. Each task is followed by its descendants, oldest first.
Result<Document> task_tree(Context& context) {
  const Result<Task> named = named_task(context);
  if (!named) return std::unexpected(named.error());
  const TaskNode* const top = context.swarm.tasks.trees().find(named->id);
  Json::Array items;
  if (context.query.after.empty()) append(items, tree_item(context, *named, 0));
  if (top == nullptr) return page(std::move(items), "");
  const TaskNode* last = top;
  std::size_t bytes = 0;
  for (const TaskNode* node = next_after_position(*top, context.query.after); node != nullptr;
       node = next_in_tree(*top, last = node)) {
    if (items.size() == context.limit() || bytes > limits::kChunkBytes ||
        ++context.scanned > kTasksPerScan)
      return page(std::move(items), tree_position(*top, *last));
    if (const std::optional<Task> task = visible_task(context, node->id)) {
      append(items, tree_item(context, *task, node->depth() - top->depth()));
      bytes += json_bytes(items.back());
    }
  }
  return page(std::move(items), "");
}

}  // namespace waggle::coord::inspection
