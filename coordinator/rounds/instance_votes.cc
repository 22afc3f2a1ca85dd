#include "coordinator/rounds/instance_votes.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "coordinator/rounds/rounds.h"

namespace waggle {

bool InstanceVotes::applies_to(const Policy& policy) const {
  return !round_.instances.empty() && policy.uses(Strategy::kQuorum);
}

// The lowest rank gets the vote.
int InstanceVotes::rank(const AgentId& member, const Named& named) const {
  constexpr int kOffers = 0;
  constexpr int kConfirms = 1;
  constexpr int kAbstains = 2;
  constexpr int kSilent = 3;
  constexpr int kNotAsked = 4;
  if (!round_.places.contains(member)) return kNotAsked;
  const MemberAnswer* const answer = round_.answer_of(member);
  if (answer == nullptr) return silent_ == Silent::kAwaited ? kOffers : kSilent;
  const auto entry = named.find(member);
  const AnswerKind kind = entry != named.end() ? entry->second : answer->rest;
  if (kind == AnswerKind::kOffer) return kOffers;
  return kind == AnswerKind::kSame ? kConfirms : kAbstains;
}

const AgentId& InstanceVotes::speaker(const AgentId& voter, const Named& named) const {
  return *std::ranges::min_element(members_.at(voter), {}, [&](const AgentId& member) {
    return std::tuple<int, const AgentId&>(rank(member, named), member);
  });
}

const Policy& InstanceVotes::weigh(const Policy& policy) {
  if (!applies_to(policy)) return policy;
  if (members_.empty()) {
    for (const auto& [instance, voter] : round_.instances) members_[voter].push_back(instance);
    for (auto& [voter, members] : members_)
      if (round_.places.contains(voter) || round_.outside.contains(voter)) members.push_back(voter);
  }
  const auto [found, added] = weighed_.try_emplace(&policy, policy);
  if (!added) return found->second;
  for (const auto& [voter, members] : members_) {
    for (const AgentId& member : members) found->second.weights[member.value()] = 0;
    found->second.weights[speaker(voter, {}).value()] = policy.weight_of(voter);
  }
  return found->second;
}

void InstanceVotes::reassign(RoundQuestion& question) {
  const Policy& counted = *question.policy;
  if (!applies_to(counted)) return;
  Named named;
  std::set<AgentId> voters;
  for (const RoundInput& input : question.answers) {
    const AgentId& voter = round_.voter(input.agent);
    if (!members_.contains(voter)) continue;
    named.emplace(input.agent, input.kind);
    voters.insert(voter);
  }
  if (voters.empty()) return;
  // One copy serves all keys: a decision reads only the weights of the members that named its key.
  Policy& policy = reassigned_.try_emplace(&counted, counted).first->second;
  question.policy = &policy;
  for (const AgentId& voter : voters) {
    const std::uint32_t weight = counted.weight_of(speaker(voter, {}));
    const AgentId& chosen = speaker(voter, named);
    for (const AgentId& member : members_.at(voter)) {
      const std::uint32_t votes = member == chosen ? weight : 0;
      if (named.contains(member)) {
        policy.weights[member.value()] = votes;
      } else if (const MemberAnswer* const answer = round_.answer_of(member)) {
        std::uint64_t& total = question.others[answer->rest].votes;
        total = total + votes - counted.weight_of(member);
      }
    }
  }
}

}  // namespace waggle
