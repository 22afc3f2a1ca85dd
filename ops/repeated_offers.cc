#include "ops/repeated_offers.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include <fmt/format.h>

#include "protocol/sessions/instance.h"

namespace waggle {
namespace {

bool is_about_a_counter(const RoundQuestion& question) {
  const auto counts = [](ValueType type) { return fits_type(ValueType::kCounter, type); };
  if (question.present != nullptr && question.present->live())
    return counts(type_of(*question.present->value));
  return std::ranges::any_of(question.answers, [&](const RoundInput& input) {
    return counts(input.offer.hints.crdt.value_or(ValueType::kRegister));
  });
}

// A join breaks a tie between timestamps by value, which could choose an agent's earlier offer.
void separate_timestamps(std::vector<RoundInput>& answers, const std::vector<std::size_t>& offers) {
  for (std::size_t i = 1; i < offers.size(); ++i) {
    const Hlc earlier = answers[offers[i - 1]].offer.stamp();
    Offer& offer = answers[offers[i]].offer;
    if (offer.stamp() <= earlier) offer.hints.timestamp = Hlc{earlier.bits + 1};
  }
}

}  // namespace

RoundDecision decide_with_repeats(RoundQuestion question) {
  std::map<AgentId, std::vector<std::size_t>> offers_by_agent;
  for (std::size_t i = 0; i < question.answers.size(); ++i)
    if (question.answers[i].kind == AnswerKind::kOffer)
      offers_by_agent[question.answers[i].agent].push_back(i);
  const bool counter = is_about_a_counter(question);
  Policy policy = *question.policy;
  question.policy = &policy;
  if (question.electorate == 0) question.electorate = question.roster;

  // Each repeated offer gets an alias, which sorts among the other agents as the id does.
  std::map<AgentId, AgentId> agent_of;
  for (const auto& [agent, offers] : offers_by_agent) {
    const AgentId owner = owner_of_instance(agent);
    if (owner != agent && offers_by_agent.contains(owner)) {
      question.electorate -= policy.weight_of(agent);
      policy.weights[agent.value()] = 0;
    }
    if (offers.size() == 1) continue;
    if (policy.uses(Strategy::kCrdt) && !agent.value().empty())
      separate_timestamps(question.answers, offers);
    const std::uint32_t votes = policy.weight_of(agent);
    for (const std::size_t index : offers) {
      RoundInput& input = question.answers[index];
      input.agent = AgentId(agent.value() + '\0' + fmt::format("{:020}", index));
      agent_of.emplace(input.agent, agent);
      const bool superseded = index != offers.back() && !agent.value().empty();
      policy.weights[input.agent.value()] = superseded ? 0 : votes;
      if (!superseded) continue;
      if (question.roster < UINT32_MAX) ++question.roster;
      if (counter) input.kind = AnswerKind::kBehind;
    }
  }
  RoundDecision decision = decide(question);
  for (UnusedOffer& unused : decision.unused)
    if (const auto alias = agent_of.find(unused.agent); alias != agent_of.end())
      unused.agent = alias->second;
  return decision;
}

}  // namespace waggle
