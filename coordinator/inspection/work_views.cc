// Pages of conflicts, tasks, claims and proposals. Items leave out values and bodies.

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "base/text.h"
#include "coordinator/inspection/views.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_pattern.h"
#include "features/presence/region.h"
#include "protocol/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kRecordsPerScan = 1024;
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

// The id, the state and the named fields of a stored task or proposal.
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

std::string_view active_stage(const Context& context, const Task& task, bool held) {
  if (task.state == TaskState::kDead) return "dead";
  if (held) return "held";
  const auto& active = context.swarm.tasks.active();
  if (std::ranges::any_of(task.after, [&](const std::string& id) { return active.contains(id); }))
    return "waits";
  return task.retry_wall_millis > context.step.wall_millis() ? "later" : "ready";
}

std::optional<Document> task_item(const Context& context, const std::string& id,
                                  const Change& change) {
  const auto& active = context.swarm.tasks.active();
  const Claim* claim = context.swarm.claims.table().find(change.key.value());
  const auto task = active.find(id);
  const std::string_view stage =
      task == active.end() ? "ended" : active_stage(context, task->second, claim != nullptr);
  if (!context.wants_state(stage) && (context.query.state != "active" || stage == "ended"))
    return std::nullopt;
  std::optional<Document> item = stored_fields(id, change, {"title", "priority", "attempts"});
  if (!item) return item;
  if (stage != "ended") item->at("state") = text(stage);
  if (claim != nullptr && may_see_claim(context, claim->pattern)) {
    item->emplace("holder", holder_name(*claim));
    item->emplace("agent", text(holding_agent(*claim)));
  }
  return item;
}

// Nothing if there is no such task, or the reader may not see it.
std::optional<Document> find_task_item(const Context& context, const std::string& id) {
  const Key key = task_key(id);
  if (!is_readable(context, key)) return std::nullopt;
  return task_item(context, id, {key, context.swarm.ledger.find(key)});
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
  return record_page(context, kTaskKeys, task_item);
}

// `match` is the task. Only unfinished tasks count as dependents.
Result<Document> task_links(Context& context) {
  const std::string& id = context.query.match;
  const Key key = task_key(id);
  if (const Violation denial = context.swarm.filter.check_read(context.reader, key))
    return failed(Code::kDenied, *denial);
  const std::optional<Register> stored = register_of(context.swarm.ledger.find(key).get());
  const Result<Task> task = recover_task(id, stored ? stored->bytes : "");
  std::optional<Document> own = find_task_item(context, id);
  if (!task || !own)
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
  return Document{{"stage", own->at("state")},
                  {"after", {std::move(after)}},
                  {"dependents", {std::move(dependents)}},
                  {"dependent_count", count(dependent_count)}};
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
