#include "gateway/http/members/proposal_notices.h"

#include <algorithm>

#include "ops/executor/agent_events.h"
#include "ops/queries/proposals.h"
#include "protocol/sessions/instance.h"

namespace waggle::gateway::http {
namespace {

// Returns null unless the record is an open proposal on which the agent may vote.
Json awaited_proposal(const std::string& id, const Record& record, const AgentId& agent) {
  const auto* stored = record.live() ? std::get_if<Register>(&*record.value) : nullptr;
  if (stored == nullptr) return {};
  Result<Proposal> proposal = recover_proposal(id, stored->bytes);
  if (!proposal || proposal->state != BallotState::kOpen ||
      !(proposal->electorate.contains(agent) ||
        proposal->electorate.contains(owner_of_instance(agent))))
    return {};
  Result<Json> document = parse_json(stored->bytes);
  if (!document) return {};
  return proposal_json({*std::move(proposal), *std::move(document), record.version.value()});
}

}  // namespace

KeySubscription ProposalNotices::subscription() {
  return {"~proposals", {std::string(kProposalKeys) + '*'}};
}

std::vector<Json> ProposalNotices::on_change(const StateChanged& changed) {
  std::vector<Json> events;
  if (changed.cleared) announced_.clear();
  for (const Change& change : changed.changes) {
    if (!change.key.value().starts_with(kProposalKeys)) continue;
    const std::string id = change.key.value().substr(kProposalKeys.size());
    Json proposal = awaited_proposal(id, *change.record, agent_);
    if (proposal.is_null()) {
      announced_.erase(id);
    } else if (announced_.insert(id).second) {
      events.push_back(
          event_json("proposal", {}).set("proposal_id", id).set("proposal", std::move(proposal)));
    }
  }
  return events;
}

void ProposalNotices::on_subscribe(const KeySubscription& added) {
  if (added.name == subscription().name) return;
  for (const std::string& pattern : added.patterns)
    if (patterns_may_overlap({pattern}, subscription().patterns)) patterns_.push_back(pattern);
}

void ProposalNotices::on_listed(const SubscriptionsListed& listed) {
  patterns_.clear();
  for (const SubscriptionState& state : listed.subscriptions) on_subscribe(state.subscription);
}

Json ProposalNotices::filter(Json event) const {
  const auto is_hidden = [this](const Json& change) {
    const std::string& key = *change.find("key")->text();
    return key.starts_with(kProposalKeys) && !selects_key(patterns_, Key(key));
  };
  if (std::ranges::none_of(*event.find("changes")->array(), is_hidden)) return event;
  Json::Array changes = *event.find("changes")->array();
  std::erase_if(changes, is_hidden);
  if (changes.empty() && event.find("cleared") == nullptr) return {};
  event.erase("changes");
  event.set("changes", std::move(changes));
  return event;
}

}  // namespace waggle::gateway::http
