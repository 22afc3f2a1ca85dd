// Pages of conflicts, tasks, claims and proposals. Items leave out values, and only "task_list" has
// bodies.

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "base/text.h"
#include "coordinator/inspection/views.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_pattern.h"
#include "features/presence/region.h"
#include "features/tasks/limits.h"
#include "features/tasks/task_filter.h"
#include "protocol/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kRecordsPerScan = 1024;
constexpr std::size_t kTasksPerScan = 4096;
constexpr std::size_t kRelatedItems = 50;  // claims of an agent, or tasks that wait for one

// Returns nothing for a record that the query filters out. `name` is the key without its prefix.
using MakeItem = std::optional<Document> (*)(const Context&, const std::string& name,
                                             const Change&);

Document record_page(Context& context, std::string_view keyspace, MakeItem make_item) {
  const InspectQuery& query = context.query;
  const std::string prefix(keyspace);
  const bool filtered = !query.match.empty() || !query.state.empty();
  const SwarmState::Listing listing = context.swarm.ledger.state().list(
      {prefix + "*", Key(prefix + query.after)}, filtered ? kRecordsPerScan : context.limit() + 1,
      limits::kChunkBytes, context.swarm.filter.visible_to(*context.reader.rights));
  context.scanned += listing.looked_at;
  Json::Array items;
  std::string last;
  for (const Change& change : listing.changes) {
    std::string name = change.key.value().substr(prefix.size());
    if (auto item = context.wants_name(name) ? make_item(context, name, change) : std::nullopt) {
      if (items.size() == context.limit()) return page(std::move(items), last);
      append(items, *std::move(item));
    }
    last = std::move(name);
  }
  return page(std::move(items), listing.more ? last : "");
}

// The id, the state and the named fields of a stored proposal.
std::optional<Document> stored_fields(const std::string& id, const Change& change,
                                      std::initializer_list<const char*> names) {
  const std::optional<Register> stored = register_of(change.record.get());
  if (!stored) return std::nullopt;
  Result<Document> whole = document_object("record", stored->bytes);
  if (!whole || (*whole)["state"].text() == nullptr) return std::nullopt;
  Document item{{"id", text(id)}, {"state", whole->at("state")}};
  for (const char* name : names) item.insert(whole->extract(name));
  return item;
}

Json holder_name(const Claim& claim) {
  const AgentId& agent = claim.holder.agent;
  return text(claim.label.empty() || is_named_client(agent) ? shown_name(agent) : claim.label);
}

bool is_readable(const Context& context, const Key& key) {
  return context.swarm.filter.may_read(*context.reader.rights, key, nullptr);
}

std::string_view stage_of(const Context& context, const Task& task) {
  if (task.state != TaskState::kOpen) return to_text(task.state);
  return context.swarm.tasks.queue().slots().at(task.id).stage(context.step.now());
}

// "paused" or "throttled" for a ready task that its group holds back, and otherwise empty.
std::string_view held_back_stage(const Context& context, const Task& task) {
  if (task.group.empty() || stage_of(context, task) != "ready") return {};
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
  if (!is_readable(context, task_key(id))) return std::nullopt;
  const auto& active = context.swarm.tasks.active();
  if (const auto found = active.find(id); found != active.end()) return found->second;
  Result<Task> ended = recover_task(id, stored_task(context, id));
  return ended ? std::optional(*std::move(ended)) : std::nullopt;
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

// `state` is a TaskFilter, and `after` the revision that added the last task examined.
Result<Document> tasks_by_age(Context& context, bool as_documents) {
  const Result<TaskFilter> filter = read_task_filter(context.query.state);
  if (!filter) return std::unexpected(filter.error());
  const Result<std::uint64_t> after = context.after_number();
  if (!after) return std::unexpected(after.error());
  const TaskService& tasks = context.swarm.tasks;
  const bool wants_ended = filter->wants_stage("done") || filter->wants_stage("cancelled");
  const auto scan = [&](auto at, const auto& end) {
    Json::Array items;
    for (std::size_t bytes = 0; at != end; ++at) {
      if (items.size() == context.limit() || bytes > limits::kChunkBytes ||
          ++context.scanned > kTasksPerScan)
        return page(std::move(items), std::to_string(std::prev(at)->first.value()));
      const std::string& id = at->second;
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
  const auto& by_age = tasks.by_age();
  const Revision last(*after);
  if (!filter->newest_first) return scan(by_age.upper_bound(last), by_age.end());
  return scan(std::make_reverse_iterator(last ? by_age.lower_bound(last) : by_age.end()),
              by_age.rend());
}

std::optional<Document> claim_item(const Context&, const std::string& pattern,
                                   const Change& change) {
  const std::optional<Claim> claim = claim_of(change.key, *change.record);
  if (!claim) return std::nullopt;
  return Document{{"pattern", text(pattern)},
                  {"holder", holder_name(*claim)},
                  {"agent", text(holding_agent(*claim))},
                  {"token", count(claim->token.value())},
                  {"ttl_ms", json_number(claim->ttl_millis)},
                  {"since_ms", json_number(change.record->commit_wall_millis)}};
}

std::optional<Document> proposal_item(const Context& context, const std::string& id,
                                      const Change& change) {
  if (!context.wants_state(context.swarm.proposals.is_open(id) ? "open" : "closed"))
    return std::nullopt;
  return stored_fields(id, change, {"title", "by", "opened_at", "applied"});
}

}  // namespace

std::string holding_agent(const Claim& claim) {
  const AgentId& agent = claim.holder.agent;
  return is_anonymous(agent) && !claim.label.empty() ? claim.label : actor_name(agent).value();
}

bool may_see_claim(const Context& context, std::string_view pattern) {
  const Rights& rights = *context.reader.rights;
  if (rights.everything(Act::kRead)) return true;
  const bool covers_keys = !is_path_claim(pattern) && !presence::is_region_name(pattern);
  return rights.allows(Act::kRead, claim_key(pattern).value()) &&
         (!covers_keys || rights.allows_some(Act::kRead, pattern));
}

Result<Document> conflict_page(Context& context) {
  const Result<std::uint64_t> after = context.after_number();
  if (!after) return std::unexpected(after.error());
  const SwarmState::Shown visible = context.swarm.filter.visible_to(*context.reader.rights);
  Json::Array items;
  std::string last;
  for (const ParkedConflict* conflict :
       context.swarm.conflicts.inbox().list({}, ConflictId(*after))) {
    ++context.scanned;
    if ((visible && !visible(conflict->key)) || !context.wants_name(conflict->key.value()))
      continue;
    if (items.size() == context.limit()) return page(std::move(items), last);
    last = std::to_string(conflict->id.value());
    append(items, {{"conflict", text("C" + last)},
                   {"key", text(conflict->key.value())},
                   {"sides", count(conflict->sides.size())},
                   {"parked_ms", json_number(conflict->parked_wall_millis)}});
  }
  return page(std::move(items), "");
}

Result<Document> task_page(Context& context) {
  return record_page(context, kTaskKeys, task_item_in_state);
}

Result<Document> task_search(Context& context) {
  return tasks_by_age(context, /*as_documents=*/false);
}

Result<Document> task_list(Context& context) {
  return tasks_by_age(context, /*as_documents=*/true);
}

// `match` is the task. Only unfinished tasks count as dependents.
Result<Document> task_links(Context& context) {
  const std::string& id = context.query.match;
  const Key key = task_key(id);
  if (const Violation denial = context.swarm.filter.check_read(context.reader, key))
    return failed(Code::kDenied, *denial);
  const std::optional<Task> task = visible_task(context, id);
  if (!task)
    return failed(Code::kNotFound, fmt::format("there is no task '{}'", printable(id, 64)));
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
                           {"dependent_count", count(dependent_count)}});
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

// `match` is a group, or empty for all tasks.
Result<Document> task_counts(Context& context) {
  const TaskService& tasks = context.swarm.tasks;
  const bool reads_all = context.reader.rights->covers(Act::kRead, task_key("*").value());
  std::map<std::string_view, std::uint64_t> counts{
      {"waits", 0}, {"ready", 0}, {"held", 0}, {"later", 0}, {"dead", 0}};
  for (const auto& [id, slot] : tasks.queue().slots())
    if ((context.query.match.empty() || slot.task.group == context.query.match) &&
        (!slot.held || tasks.active().contains(id)) &&
        (reads_all || is_readable(context, task_key(id))))
      ++counts[slot.stage(context.step.now())];
  context.scanned += tasks.queue().size() / kTasksPerScannedItem;
  Document document;
  for (const auto& [stage, number] : counts) document.emplace(stage, count(number));
  return document;
}

Document claims_of_agent(Context& context, const AgentId& agent) {
  Json::Array items;
  std::uint64_t total = 0;
  const SwarmState::Listing listing =
      context.swarm.ledger.state().list({std::string(kClaimKeys) + "*"}, SIZE_MAX, SIZE_MAX,
                                        context.swarm.filter.visible_to(*context.reader.rights));
  context.scanned += listing.looked_at;
  for (const Change& change : listing.changes) {
    const std::string name(pattern_of(change.key.value()));
    const std::string list = metadata_text(change.record->metadata, "part_of");
    const Claim* claim = context.swarm.claims.table().find(list.empty() ? name : list);
    if (claim == nullptr || holding_agent(*claim) != agent.value()) continue;
    if (++total > kRelatedItems) continue;
    if (auto item = claim_item(context, name, change)) append(items, *std::move(item));
  }
  return {{"claims", {std::move(items)}}, {"claim_count", count(total)}};
}

Result<Document> claim_page(Context& context) {
  return record_page(context, kClaimKeys, claim_item);
}

// `match` is a glob. The line is short enough for one page.
Result<Document> claim_waiters(Context& context) {
  Json::Array items;
  for (const ClaimLine::Place& place : context.swarm.claims.table().line().places()) {
    ++context.scanned;
    const Claim& wanted = place.waiting.wanted;
    const auto matches = [&](const std::string& name) {
      return !name.empty() && glob_match(context.query.match, name) && may_see_claim(context, name);
    };
    if (!may_see_claim(context, wanted.pattern) ||
        !(matches(wanted.pattern) || matches(place.waiting.told_of) ||
          std::ranges::any_of(wanted.paths, matches, without_file_mark)))
      continue;
    append(items, {{"pattern", text(wanted.pattern)},
                   {"agent", text(holding_agent(wanted))},
                   {"place", count(place.earlier.count() + 1)},
                   {"waited_ms", json_number((context.step.now() - place.since).count)}});
  }
  return page(std::move(items), "");
}

Result<Document> proposal_page(Context& context) {
  return record_page(context, kProposalKeys, proposal_item);
}

}  // namespace waggle::coord::inspection
