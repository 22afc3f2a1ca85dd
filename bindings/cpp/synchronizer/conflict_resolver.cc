#include <algorithm>
#include <map>
#include <memory>
#include <numeric>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <waggle/conflict_resolver.h>

#include "bindings/cpp/agent/offers.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/synchronizer/key_rule.h"
#include "ops/repeated_offers.h"

namespace waggle {
namespace {

Register to_register(const CandidateValue& value) {
  return {static_cast<ContentType>(value.content), value.bytes};
}
Hlc to_hlc(const CandidateValue& value) {
  return Hlc::of(value.stamp_millis, value.stamp_count);
}
RoundInput to_input(const CandidateValue& value, Revision based_on) {
  OfferHints hints{.clock = value.vector_clock};
  if (value.crdt) hints.crdt = static_cast<ValueType>(*value.crdt);
  return {AgentId(value.agent),
          AnswerKind::kOffer,
          {to_register(value), based_on, to_hlc(value), std::move(hints)}};
}

// The indexes of the offers. If an agent has several, their order depends only on their contents.
std::vector<std::size_t> offer_order(const std::vector<CandidateValue>& offers) {
  std::vector<std::size_t> order(offers.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::set<std::string_view> agents;
  for (const CandidateValue& offer : offers) agents.insert(offer.agent);
  if (agents.size() == offers.size()) return order;
  std::ranges::stable_sort(order, {}, [&](std::size_t index) {
    const CandidateValue& one = offers[index];
    return std::tie(one.stamp_millis, one.stamp_count, one.agent, one.version, one.bytes,
                    one.content, one.vector_clock, one.crdt, one.based_on);
  });
  return order;
}

// An offer without an agent id counts as another agent.
std::vector<AgentId> offering_agents(const std::vector<CandidateValue>& offers) {
  std::set<std::string_view> known;
  std::vector<AgentId> agents;
  for (const CandidateValue& offer : offers)
    if (offer.agent.empty() || known.insert(offer.agent).second) agents.emplace_back(offer.agent);
  return agents;
}

}  // namespace

Strategy to_strategy(ResolveBy by) {
  switch (by) {
    case ResolveBy::kDefault:
    case ResolveBy::kLww:
      return Strategy::kLww;
    case ResolveBy::kQuorum:
      return Strategy::kQuorum;
    case ResolveBy::kKeep:
      return Strategy::kKeep;
    case ResolveBy::kFww:
      return Strategy::kFww;
    case ResolveBy::kVector:
      return Strategy::kVector;
    case ResolveBy::kMerge:
      return Strategy::kMerge;
    case ResolveBy::kManual:
      return Strategy::kManual;
    case ResolveBy::kCustom:
      return Strategy::kCustom;
    case ResolveBy::kCrdt:
      return Strategy::kCrdt;
  }
  return Strategy::kKeep;
}

Policy to_policy(const ResolverRule& rule) {
  Policy policy;
  policy.strategy = to_strategy(rule.strategy);
  policy.strategy_named = rule.strategy != ResolveBy::kDefault;
  policy.otherwise = to_strategy(rule.otherwise);
  policy.at_last = to_strategy(rule.at_last);
  policy.quorum.permille = rule.quorum_permille;
  policy.weights = rule.weights;
  policy.conflict_window_millis = rule.conflict_window.count();
  policy.coverage_permille = rule.coverage_permille;
  policy.merger = rule.merger;
  policy.merging = {.unit = rule.merge.by_token ? TextUnit::kToken : TextUnit::kLine,
                    .unite = rule.merge.unite,
                    .favor = static_cast<MergeFavor>(rule.merge.favor),
                    .additive_numbers = rule.merge.add_numbers,
                    .array_keys = rule.merge.array_keys};
  if (rule.merge.by_character) policy.merging.unit = TextUnit::kCharacter;
  return policy;
}

Status add_mergers(const std::vector<CustomMerger>& mergers, Policies& policies) {
  for (const CustomMerger& merger : mergers) {
    const auto join = [join = merger.join](std::string_view a,
                                           std::string_view b) -> Result<std::string> {
      Expected<std::string> joined = join(a, b);
      if (joined) return *std::move(joined);
      return failed(static_cast<Code>(joined.error().code), std::move(joined.error().text));
    };
    if (merger.join == nullptr)
      return failed(Code::kRejected,
                    fmt::format("the merger '{}': expected a function, got none", merger.name));
    if (Status added = policies.add_merger(merger.name, join, merger.samples); !added) return added;
  }
  return {};
}

struct ConflictResolver::Parts {
  Policy policy;
  Policies policies;
};

Expected<ConflictResolver> ConflictResolver::make(const ResolverRule& rule,
                                                  const std::vector<CustomMerger>& mergers) {
  auto parts = std::make_shared<Parts>();
  parts->policy = to_policy(rule);
  if (Status added = add_mergers(mergers, parts->policies); !added) return failure_of(added);
  if (Status fine = parts->policies.add(parts->policy); !fine) return failure_of(fine);
  if (parts->policy.uses(Strategy::kCustom) &&
      parts->policies.merger(parts->policy.merger) == nullptr)
    return failure(StatusCode::kRejected,
                   fmt::format("the merger '{}' was not given", parts->policy.merger));
  return ConflictResolver(std::move(parts));
}

Expected<Resolution> ConflictResolver::resolve(const std::optional<CandidateValue>& committed,
                                               const std::vector<CandidateValue>& offers,
                                               std::uint32_t same, std::uint32_t roster) const {
  const std::vector<AgentId> agents = offering_agents(offers);
  if (std::uint64_t{same} + agents.size() > roster)
    return failure(
        StatusCode::kRejected,
        fmt::format("{} members that offer and {} that hold the committed value are more than "
                    "the roster of {}",
                    agents.size(), same, roster));
  const Policy& policy = parts_->policy;
  Record standing;
  if (committed) {
    standing.value = to_register(*committed);
    standing.version = Revision(std::max<std::uint64_t>(committed->version, 1));
    standing.hlc = to_hlc(*committed);
    standing.writer.agent = AgentId(committed->agent);
    standing.merge_state = share_state({{}, {}, committed->vector_clock});
    if (committed->crdt.value_or(ItemType::kRegister) != ItemType::kRegister) {
      Join typed = join_typed(static_cast<ValueType>(*committed->crdt), nullptr,
                              {to_input(*committed, {})}, standing.version);
      if (!typed.unused.empty())
        return failure(StatusCode::kRejected, "the committed value: " + typed.unused.front().text);
      standing.value = std::move(typed.value);
    }
    if (standing.value) standing.content = content_hash(*standing.value);
  }
  RoundQuestion question;
  question.asked = standing.version;
  question.present = committed ? &standing : nullptr;
  question.policy = &policy;
  question.policies = &parts_->policies;
  question.roster = roster;
  question.next = standing.version.next();
  std::map<Revision, RecordPtr> bases;
  const std::vector<std::size_t> order = offer_order(offers);
  for (const std::size_t index : order) {
    const CandidateValue& offer = offers[index];
    const Revision based_on = offer.version == 0 ? standing.version : Revision(offer.version);
    question.answers.push_back(to_input(offer, based_on));
    if (!offer.based_on) continue;
    auto base = std::make_shared<Record>();
    base->value = Register{static_cast<ContentType>(offer.content), *offer.based_on};
    base->version = based_on;
    bases[based_on] = std::move(base);
  }
  question.history = [&bases](Revision version) {
    const auto found = bases.find(version);
    return found == bases.end() ? nullptr : found->second;
  };
  for (std::uint32_t i = 0; i < same; ++i)
    question.answers.push_back({AgentId(fmt::format("~same-{}", i)),
                                committed ? AnswerKind::kSame : AnswerKind::kAbsent, Offer{}});
  question.electorate = roster - agents.size();
  for (const AgentId& agent : agents) question.electorate += policy.weight_of(agent);
  RoundDecision decision = decide_with_repeats(std::move(question));
  if (decision.winner) decision.winner = order[*decision.winner];
  Resolution resolution{static_cast<SyncOutcome>(decision.outcome),
                        decision.winner,
                        {},
                        decision.commit,
                        std::move(decision.rule)};
  resolution.unused = to_rejected(decision.unused);
  resolution.merged = to_preview({}, std::move(decision.made));
  if (resolution.merged && resolution.merged->type == ItemType::kRegister)
    resolution.made = resolution.merged->bytes;
  return resolution;
}

}  // namespace waggle
