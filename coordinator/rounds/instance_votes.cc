#include "coordinator/rounds/instance_votes.h"

#include <algorithm>
#include <set>

namespace waggle {

void InstanceVotes::add(const AgentId& voter, const AgentId& id, Member member) {
  members_[voter].emplace(id, member);
  voters_.emplace(id, voter);
}

bool InstanceVotes::applies_to(const Policy& policy) const {
  return !members_.empty() && policy.uses(Strategy::kQuorum);
}

// The lowest rank gets the vote.
int InstanceVotes::rank(const AgentId& id, const Member& member, const Named& named) const {
  constexpr int kOffers = 0;
  constexpr int kConfirms = 1;
  constexpr int kSilent = 2;
  constexpr int kNotAsked = 3;
  if (!member.asked) return kNotAsked;
  if (!member.rest) return silent_ == Silent::kAwaited ? kOffers : kSilent;
  const auto entry = named.find(id);
  const AnswerKind kind = entry != named.end() ? entry->second : *member.rest;
  return kind == AnswerKind::kOffer ? kOffers : kConfirms;
}

const AgentId& InstanceVotes::speaker(const Members& members, const Named& named) const {
  const auto rank_of = [&](const auto& entry) { return rank(entry.first, entry.second, named); };
  return std::ranges::min_element(members, {}, rank_of)->first;
}

const Policy* InstanceVotes::weigh(const Policy* policy) {
  if (!applies_to(*policy)) return policy;
  const auto [found, added] = weighed_.try_emplace(policy, *policy);
  if (!added) return &found->second;
  for (const auto& [voter, members] : members_) {
    for (const auto& [id, member] : members) found->second.weights[id.value()] = 0;
    found->second.weights[speaker(members, {}).value()] = policy->weight_of(voter);
  }
  return &found->second;
}

void InstanceVotes::reassign(RoundQuestion& question) {
  const Policy& counted = *question.policy;
  if (!applies_to(counted)) return;
  Named named;
  std::set<AgentId> voters;
  for (const RoundInput& input : question.answers) {
    const auto voter = voters_.find(input.agent);
    if (voter == voters_.end()) continue;
    named.emplace(input.agent, input.kind);
    voters.insert(voter->second);
  }
  if (voters.empty()) return;
  // One copy serves all keys: a decision reads only the weights of the members that named its key.
  Policy& policy = reassigned_.try_emplace(&counted, counted).first->second;
  question.policy = &policy;
  for (const AgentId& voter : voters) {
    const Members& members = members_.at(voter);
    const std::uint32_t weight = counted.weight_of(speaker(members, {}));
    const AgentId& chosen = speaker(members, named);
    for (const auto& [id, member] : members) {
      const std::uint32_t votes = id == chosen ? weight : 0;
      if (named.contains(id)) {
        policy.weights[id.value()] = votes;
      } else if (member.rest) {
        std::uint64_t& total = question.others[*member.rest].votes;
        total = total + votes - counted.weight_of(id);
      }
    }
  }
}

}  // namespace waggle
