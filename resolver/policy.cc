#include "resolver/policy.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/limits.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/writes/shape.h"
#include "resolver/law_check.h"

namespace waggle {

namespace {

struct Named {
  Strategy strategy;
  std::string_view name;
};
constexpr Named kNames[] = {
    {Strategy::kLww, "lww"},       {Strategy::kFww, "fww"},     {Strategy::kVector, "vector"},
    {Strategy::kQuorum, "quorum"}, {Strategy::kMerge, "merge"}, {Strategy::kManual, "manual"},
    {Strategy::kCustom, "custom"}, {Strategy::kKeep, "keep"},   {Strategy::kCrdt, "crdt"},
};

constexpr std::size_t kWeights = 1024;

std::unexpected<Error> wrong(const Policy& policy, std::string_view text) {
  return failed(Code::kRejected, fmt::format("policy '{}': {}", policy.prefix, text));
}

// Nothing is set that would have no effect.
bool only_of_an_ephemeral(const Policy& policy) {
  Policy plain;
  plain.prefix = policy.prefix;
  plain.ephemeral = true;
  plain.live_millis = policy.live_millis;
  plain.packing = policy.packing;
  plain.sealed = policy.sealed;
  plain.schema = policy.schema;
  plain.validator = policy.validator;
  plain.waived = policy.waived;
  return policy == plain;
}

// Fills in what a policy for trees leaves open. The coordinator cannot merge protected values.
void use_tree_strategy(Policy& policy) {
  if (policy.signed_writes || policy.sealed) return;
  policy.strategy = Strategy::kMerge;
  if (policy.otherwise == Strategy::kKeep) policy.otherwise = Strategy::kManual;
  if (!policy.history) policy.history = limits::kHistoryVersions;
}

// What applies to trees without a policy of their own. It keeps the empty prefix, which marks it as
// derived from the default policy.
Policy default_for_trees(Policy policy) {
  policy.ephemeral = false;
  policy.type.reset();
  policy.live_millis.reset();
  policy.schema.reset();
  policy.validator.reset();
  if (policy.strategy != Strategy::kLww || policy.signed_writes || policy.sealed) return policy;
  policy.otherwise = Strategy::kKeep;
  policy.history.reset();
  use_tree_strategy(policy);
  return policy;
}

// What follows "~tree/TREE/".
std::string tree_field_of(const Policy& policy) {
  const std::size_t slash = policy.prefix.find('/', tree::kKeyPrefix.size());
  return slash == std::string::npos ? "" : policy.prefix.substr(slash + 1);
}

// Refuses validation where the coordinator cannot read the values, or Waggle defines their format.
Status check_validation(const Policy& policy) {
  if (policy.sealed)
    return wrong(policy,
                 "the coordinator cannot read `sealed` values, so it cannot validate them; remove "
                 "one of the two settings");
  if (policy.prefix.starts_with(tree::kKeyPrefix)) {
    const std::string field = tree_field_of(policy);
    if (field.starts_with("meta") || field.starts_with("text") || field.starts_with("type"))
      return {};
    return wrong(policy,
                 "validation applies to one field of a tree; use the prefix '~tree/TREE/meta/', "
                 "'~tree/TREE/text/' or '~tree/TREE/type/'");
  }
  if (policy.prefix.starts_with('~'))
    return wrong(policy, "of the keys that begin with '~', only those of trees can be validated");
  return {};
}

Status check_voters(const Policy& policy) {
  const bool quorum = policy.strategy == Strategy::kQuorum;
  if (policy.min_voters > 0 && !quorum)
    return wrong(policy, "`min_voters` requires the strategy quorum");
  if (policy.voters.empty() || policy.vote_permille > 0) return {};
  if (!quorum) return wrong(policy, "`voters` requires `vote` or the strategy quorum");
  if (policy.min_voters > policy.voters.size())
    return wrong(policy, "`min_voters` exceeds the number of `voters`");
  for (const auto& [agent, weight] : policy.weights)
    if (!policy.voters.contains(AgentId(agent)))
      return wrong(policy, fmt::format("'{}' has a weight, but is not among the `voters`", agent));
  return {};
}

// Refuses the settings that would take single keys out of a node.
Status check_tree_policy(const Policy& policy) {
  if (!policy.of_durable_registers())
    return wrong(policy, "the keys of a tree are durable registers; remove `class` and `type`");
  if (!policy.live_millis) return {};
  const std::string field = tree_field_of(policy);
  if (field.empty() || field.starts_with("place") || field.starts_with("trash") ||
      field.starts_with("vector"))
    return {};
  return wrong(policy,
               "nodes expire whole; set `time_to_live` on '~tree/TREE/', on '~tree/TREE/trash/' "
               "for deleted nodes, or on '~tree/TREE/vector/' for embeddings");
}

// Refuses settings that contradict each other.
Status check_policy(const Policy& policy) {
  if (policy.merging.unit == TextUnit::kCharacter && !policy.uses(Strategy::kMerge))
    return wrong(policy, "merging by character needs `strategy = \"merge\"`");
  if (policy.validates())
    if (Status valid = check_validation(policy); !valid) return valid;
  if (presence::is_entity_key(policy.prefix) &&
      (policy.vote_permille > 0 || policy.signed_writes || policy.sealed || policy.live_millis ||
       !policy.of_durable_registers()))
    return wrong(policy, "policies do not apply to entities; use access rules to protect them");
  if (policy.quorum.permille <= 500 || policy.quorum.permille > 1000)
    return failed(
        Code::kRejected,
        fmt::format("policy '{}': the quorum must be above 50% and at most 100%, got {}.{}%",
                    policy.prefix, policy.quorum.permille / 10, policy.quorum.permille % 10));
  if (policy.otherwise == Strategy::kQuorum || policy.at_last == Strategy::kQuorum)
    return wrong(policy, "`otherwise` can't be quorum, expected keep, lww, merge or manual");
  if (policy.uses(Strategy::kCustom) && policy.merger.empty())
    return wrong(policy, "the strategy custom needs `merger`, the name of a registered function");
  if (policy.coverage_permille > 1000) return wrong(policy, "`coverage` cannot exceed 100%");
  if (policy.weights.size() > kWeights)
    return wrong(policy,
                 fmt::format("{} weights exceed the limit of {}", policy.weights.size(), kWeights));
  if (policy.history && *policy.history > limits::kHistoryVersions)
    return wrong(policy, fmt::format("a history of {} versions exceeds the limit of {}",
                                     *policy.history, limits::kHistoryVersions));
  if (policy.vote_permille > 0 && policy.vote_permille <= 500)
    return wrong(policy,
                 "`vote` needs more than one half, or two conflicting proposals could both pass");
  if (Status voters = check_voters(policy); !voters) return voters;
  if (policy.conflict_window_millis < 0)
    return wrong(policy, "the conflict window must be 0 or more");
  if ((policy.parked_millis && *policy.parked_millis <= 0) ||
      (policy.live_millis && *policy.live_millis <= 0))
    return wrong(policy, "a time to live must be above 0");
  if (policy.timeout_millis && *policy.timeout_millis <= 0)
    return failed(Code::kRejected,
                  fmt::format("policy '{}': the timeout must be above 0", policy.prefix));
  if (policy.ephemeral && !only_of_an_ephemeral(policy))
    return wrong(
        policy, "ephemeral keys support only `time_to_live`, `compression`, `schema` and `sealed`");
  if (policy.signed_writes &&
      (policy.vote_permille > 0 || policy.merges() || policy.uses(Strategy::kManual) ||
       (policy.type && *policy.type != ValueType::kRegister)))
    return wrong(policy,
                 "`signed` values cannot be altered; remove `vote`, `type` and the strategies "
                 "crdt, merge, custom and manual");
  if (policy.detach &&
      (policy.merges() || policy.uses(Strategy::kQuorum) || policy.uses(Strategy::kVector) ||
       !policy.of_durable_registers() || policy.prefix.starts_with('~')))
    return wrong(policy,
                 "`detach` is for ordinary registers, which are then not merged and take no "
                 "offers; remove `type`, and use lww, fww, keep or manual");
  if (policy.sealed && (policy.vote_permille > 0 || policy.merges() ||
                        (policy.type && *policy.type != ValueType::kRegister)))
    return wrong(policy,
                 "the coordinator cannot merge `sealed` values; remove `vote` and `type`, and use "
                 "lww, fww, keep, manual, quorum or vector");
  return {};
}

Policy inherit_guards(Policy policy, const Policy& shorter) {
  const WaivedGuards& waived = policy.waived;
  policy.sealed |= shorter.sealed && !waived.sealed;
  policy.signed_writes |= shorter.signed_writes && !waived.signed_writes;
  if (!policy.schema && !waived.validation) policy.schema = shorter.schema;
  if (!policy.validator && !waived.validation) policy.validator = shorter.validator;
  if (policy.vote_permille == 0 && !waived.vote) policy.vote_permille = shorter.vote_permille;
  if (policy.voters.empty() && !waived.voters) policy.voters = shorter.voters;
  return policy;
}

// The end of an error message; empty if the policy has inherited nothing.
std::string inherited_guards_text(const Policy& policy, const Policy& given) {
  std::vector<std::string_view> waivers;
  if (policy.sealed != given.sealed) waivers.emplace_back("`sealed = false`");
  if (policy.signed_writes != given.signed_writes) waivers.emplace_back("`signed = false`");
  if (policy.validates() != given.validates()) waivers.emplace_back(R"(`schema = "none"`)");
  if (policy.vote_permille != given.vote_permille) waivers.emplace_back(R"(`vote = "none"`)");
  if (policy.voters != given.voters) waivers.emplace_back(R"(`voters = "all"`)");
  if (waivers.empty()) return {};
  return fmt::format(". It inherits the guards of a shorter prefix, unless you set {}",
                     fmt::join(waivers, " and "));
}

}  // namespace

std::string_view to_text(Strategy strategy) {
  for (const Named& named : kNames)
    if (named.strategy == strategy) return named.name;
  return "unrecognised";
}

Result<Strategy> strategy_of(std::string_view text) {
  std::string names;
  for (const Named& named : kNames) {
    if (named.name == text) return named.strategy;
    names += fmt::format("{}{}", names.empty() ? "" : ", ", named.name);
  }
  return failed(Code::kRejected,
                fmt::format("unknown strategy '{}': expected one of {}", text, names));
}

Result<std::string> policy_prefix(std::string_view text) {
  const std::string_view prefix = text.substr(0, text.find_last_not_of('*') + 1);
  if (!prefix.contains('*')) return std::string(prefix);
  return failed(
      Code::kRejected,
      fmt::format(R"(expected a key prefix with '*' only at the end, such as "plan/*", got "{}")",
                  text));
}

Policies::Policies() {
  by_prefix_.emplace("", Policy{});
  by_prefix_.emplace(tree::kKeyPrefix, default_for_trees({}));
}

Result<Policy> Policies::effective(const Policy& given) const {
  const bool of_tree = given.prefix.starts_with(tree::kKeyPrefix);
  // Policies do not guard Waggle's other keys.
  const bool inherits = of_tree || !given.prefix.starts_with('~');
  Policy guards;
  for (std::size_t length = 0; inherits && length < given.prefix.size(); ++length) {
    const auto shorter = given_.find(std::string_view(given.prefix).substr(0, length));
    if (shorter == given_.end()) continue;
    if (!of_tree || length >= tree::kKeyPrefix.size())
      guards = inherit_guards(shorter->second, guards);
    else if (length == 0)
      guards = default_for_trees(shorter->second);
  }
  Policy policy = inherit_guards(given, guards);
  if (policy.vote_permille == 0 && policy.strategy != Strategy::kQuorum)
    policy.voters = given.voters;
  const std::string inherited = inherited_guards_text(policy, given);
  if (!std::exchange(policy.strategy_named, true) && of_tree) use_tree_strategy(policy);
  Status valid = of_tree ? check_tree_policy(policy) : Status();
  if (valid) valid = check_policy(policy);
  if (!valid) return failed(valid.error().code, valid.error().text + inherited);
  return policy;
}

Status Policies::add(Policy policy) {
  if (policy.prefix.size() > limits::kKeyBytes)
    return failed(Code::kRejected, fmt::format("a policy prefix has {} bytes; the limit is {}",
                                               policy.prefix.size(), limits::kKeyBytes));
  const std::string prefix = policy.prefix;
  const auto [added, is_new] = given_.emplace(prefix, std::move(policy));
  if (!is_new)
    return failed(Code::kRejected,
                  prefix.empty()
                      ? "two policies have the empty prefix; keep one"
                      : fmt::format("two policies have the prefix '{}'; keep one", prefix));
  std::vector<Policy> changed;
  for (auto one = added; one != given_.end() && one->first.starts_with(prefix); ++one) {
    Result<Policy> made = effective(one->second);
    if (!made) {
      given_.erase(added);
      return std::unexpected(std::move(made.error()));
    }
    changed.push_back(*std::move(made));
  }
  for (const Policy& one : changed) {
    count_votes_ |= one.uses(Strategy::kQuorum) || one.vote_permille != 0;
    detach_any_ |= one.detach;
    choose_packing_ |= one.packing != Packing::kAuto;
    by_prefix_.insert_or_assign(one.prefix, one);
  }
  if (prefix.empty() && !given_.contains(tree::kKeyPrefix))
    by_prefix_.find(tree::kKeyPrefix)->second = default_for_trees(changed.front());
  return {};
}

Status Policies::add_all(std::vector<Policy> policies) {
  std::ranges::stable_sort(policies, {}, &Policy::prefix);
  for (Policy& policy : policies)
    if (Status added = add(std::move(policy)); !added) return added;
  return {};
}

const Policy& Policies::of(std::string_view key) const {
  if (by_prefix_.size() == 1) return by_prefix_.begin()->second;
  // The longest prefix is the greatest entry at or below the key that the key begins with; when the
  // nearest entry is no prefix, only what it shares with the key can still lead to one.
  while (true) {
    const auto after = by_prefix_.upper_bound(key);
    const auto& [prefix, policy] = *std::prev(after);  // the empty prefix is below everything
    if (key.starts_with(prefix)) return policy;
    std::size_t shared = 0;
    while (shared < prefix.size() && shared < key.size() && prefix[shared] == key[shared]) ++shared;
    key = key.substr(0, shared);
  }
}

Status Policies::add_merger(const std::string& name, Merger merger,
                            const std::vector<std::string>& samples) {
  if (mergers_.contains(name))
    return failed(Code::kRejected, fmt::format("two mergers have the name '{}'; keep one", name));
  if (Status lawful = check_merger(merger, samples); !lawful) {
    lawful.error().text = fmt::format("merger '{}': {}", name, lawful.error().text);
    return lawful;
  }
  mergers_.emplace(name, std::move(merger));
  return {};
}

const Merger* Policies::merger(const std::string& name) const {
  const auto found = mergers_.find(name);
  return found == mergers_.end() ? nullptr : &found->second;
}

std::int64_t Policies::longest_timeout_millis() const {
  std::int64_t longest = 0;
  for (const auto& [prefix, policy] : by_prefix_)
    longest = std::max(longest, policy.timeout_millis.value_or(0));
  return longest;
}

std::vector<std::string> Policies::signed_prefixes() const {
  std::vector<std::string> prefixes;
  for (const auto& [prefix, policy] : by_prefix_)
    if (policy.signed_writes) prefixes.push_back(prefix);
  return prefixes;
}

std::map<std::string, std::string> Policies::tree_merges() const {
  std::map<std::string, std::string> rules;
  for (const auto& [prefix, policy] : by_prefix_) {
    if (!prefix.starts_with(tree::kKeyPrefix)) continue;
    const TextUnit unit = policy.uses(Strategy::kMerge) ? policy.merging.unit : TextUnit::kLine;
    // A prefix sorts before its extensions, so a leading rule by line overrides no other.
    if (unit != TextUnit::kLine || !rules.empty()) rules[prefix] = to_text(MergeRule{unit});
  }
  return rules;
}

std::vector<std::string> Policies::mortal() const {
  std::vector<std::string> prefixes;
  for (const auto& [prefix, policy] : by_prefix_)
    if (policy.live_millis && !policy.ephemeral) prefixes.push_back(prefix);
  return prefixes;
}

std::uint64_t Policies::hash_history_depths(std::uint32_t limit) const {
  std::string depths;
  bool keeps_any = false;
  for (const auto& [prefix, policy] : by_prefix_) {
    depths += fmt::format("{} {}\n", std::min(policy.history_kept(), limit), prefix);
    keeps_any = keeps_any || policy.history_kept() > 0;
  }
  return keeps_any ? hash128(depths).low : 0;
}

Status Policies::add_role(const std::string& name, VotingRole role) {
  if (name.empty() || name.size() > limits::kIdBytes)
    return failed(Code::kRejected, fmt::format("a role: expected a name of 1 to {} bytes, got {}",
                                               limits::kIdBytes, name.size()));
  if (role.agents.empty() || role.agents.size() > limits::kVoters)
    return failed(Code::kRejected, fmt::format("the role '{}': expected 1 to {} agents, got {}",
                                               name, limits::kVoters, role.agents.size()));
  for (const AgentId& agent : role.agents)
    if (Status shape = check_agent_id(agent.value()); !shape) return shape;
  if (!roles_.emplace(name, std::move(role)).second)
    return failed(Code::kRejected, fmt::format("there are two roles '{}'; combine them", name));
  return {};
}

const VotingRole* Policies::role(std::string_view name) const {
  const auto found = roles_.find(name);
  return found == roles_.end() ? nullptr : &found->second;
}

std::string Policies::role_names() const {
  std::string names;
  for (const auto& [name, role] : roles_)
    names += fmt::format("{}{}", names.empty() ? "" : ", ", name);
  return names.empty() ? "none" : names;
}

}  // namespace waggle
