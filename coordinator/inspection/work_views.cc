// Pages of conflicts, claims and proposals. Items leave out values.

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include "base/glob.h"
#include "base/limits.h"
#include "coordinator/inspection/views.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_pattern.h"
#include "features/presence/region.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kRecordsPerScan = 1024;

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

Json holder_name(const Claim& claim) {
  const AgentId& agent = claim.holder.agent;
  return text(claim.label.empty() || is_named_client(agent) ? shown_name(agent) : claim.label);
}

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
