#pragma once

// Rules for keys that begin with a prefix. The longest prefix that fits a key is its policy; the
// empty prefix is the default, and exists always. A policy inherits the guards of shorter prefixes,
// and nothing else: an inherited time to live would delete data.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/packing.h"
#include "base/status.h"
#include "consensus/quorum.h"
#include "crdt/value.h"
#include "protocol/message.h"
#include "resolver/law_check.h"
#include "resolver/merge_rule.h"
#include "resolver/schema/json_schema.h"

namespace waggle {

// How concurrent values of a register are settled; typed values always merge by type. A strategy
// that can't decide hands over to the next of its chain: `vector` where no value was made with more
// knowledge than all others, `quorum` where no value has enough votes (and at every single write),
// `merge` where both sides changed the same or the ancestor is lost, `lww` and `fww` where the
// stamps are within the conflict window, `custom` where the merger fails.
enum class Strategy : std::uint8_t {
  kLww,     // the greater (HLC, agent id) wins, the other is told
  kQuorum,  // in a round: what at least the threshold of the roster holds
  kKeep,    // the committed value stays
  kFww,     // first write wins: the lesser (HLC, agent id)
  kVector,  // in a round: the offer that is based on a strictly greater version than all others
  kMerge,   // three-way with the common ancestor: JSON by path, text by line
  kManual,  // parked, for a person
  kCustom,  // a function of the embedder
  kCrdt,    // joins the values by their JSON structure: resolver/join/join.h
};
[[nodiscard]] std::string_view to_text(Strategy strategy);
[[nodiscard]] Result<Strategy> strategy_of(std::string_view text);

// What becomes of a write of an absent key when its writer had seen a state older than the floor,
// so that nobody knows any more whether the key was deleted meanwhile.
enum class LateWrite : std::uint8_t { kConflict, kApply };

// An embedder's check of the value that a key would have. An error or exception refuses the write.
using Validator = std::function<Status(const Key&, const Value&)>;

// The guards that a policy switches off instead of inheriting them.
struct WaivedGuards {
  bool sealed = false;
  bool signed_writes = false;
  bool validation = false;  // the schema and the validator
  bool vote = false;
  bool voters = false;
  friend bool operator==(const WaivedGuards&, const WaivedGuards&) = default;
};

struct Policy {
  std::string prefix;
  // Its keys are registers in the coordinator's memory only, each of the session that wrote it
  // last; the last write stands. Of the other settings only `live_millis`, `packing`, `sealed`,
  // `schema` and `validator` apply.
  bool ephemeral = false;
  std::optional<ValueType> type;  // fixed for all keys of the prefix
  Strategy strategy = Strategy::kLww;
  bool strategy_named = true;            // if false, a policy for trees keeps merging
  Strategy otherwise = Strategy::kKeep;  // where `strategy` can't decide; not quorum itself
  Strategy at_last = Strategy::kKeep;    // where `otherwise` can't either
  Threshold quorum;
  std::map<std::string, std::uint32_t> weights;  // votes of an agent; 1 where it isn't named
  std::uint32_t coverage_permille = 0;         // of the votes that must have answered for a quorum
  std::optional<std::int64_t> timeout_millis;  // of a round; the longest of its keys counts
  // So long after a round an answer that was missing may still change what it decided; 0: not.
  std::int64_t amend_millis = 0;
  std::optional<Priority> priority;
  LateWrite late_write = LateWrite::kConflict;
  std::optional<std::uint64_t> elements_max;  // of a set, map, list or text (its units)
  // Stamps that are no further apart don't say which write came later: `lww` and `fww` can't
  // decide.
  std::int64_t conflict_window_millis = 0;
  std::optional<std::uint32_t> history;  // earlier versions kept of a key; 16 with `merge`, else 0
  std::optional<std::int64_t> parked_millis;  // then a parked conflict is dismissed
  std::optional<std::int64_t> live_millis;    // then a key that nobody wrote since is deleted
  std::int64_t claim_grace_millis = 0;        // a claim stays so long without its holder's session
  // Written only by approved proposals, for which at least so much of the electorate votes, each
  // with one vote; 0: by everybody.
  std::uint32_t vote_permille = 0;
  std::set<AgentId> voters;      // of those proposals, and of a quorum; empty: all members
  std::uint32_t min_voters = 0;  // a quorum decides nothing while the roster has fewer
  bool signed_writes = false;    // registers that carry their writer's signature only
  bool sealed = false;  // registers that their writer encrypted only: protocol/values/sealed.h
  bool detach = false;  // its registers are kept on disk only: protocol/values/detached.h
  std::string merger;   // with `custom`
  MergeRule merging;    // with `merge`
  Packing packing = Packing::kAuto;  // of large registers on their way to readers
  // Every value must pass both: resolver/validation.h.
  std::optional<JsonSchema> schema;
  std::shared_ptr<const Validator> validator;
  WaivedGuards waived;

  friend bool operator==(const Policy&, const Policy&) = default;

  [[nodiscard]] bool validates() const { return schema || validator; }
  // Rounds, proposals and tasks write no other keys.
  [[nodiscard]] bool of_durable_registers() const {
    return !ephemeral && type.value_or(ValueType::kRegister) == ValueType::kRegister;
  }
  [[nodiscard]] std::vector<Strategy> chain() const { return {strategy, otherwise, at_last}; }
  [[nodiscard]] bool uses(Strategy wanted) const {
    return strategy == wanted || otherwise == wanted || at_last == wanted;
  }
  // True if a strategy of the chain reads the values.
  [[nodiscard]] bool merges() const {
    return uses(Strategy::kMerge) || uses(Strategy::kCrdt) || uses(Strategy::kCustom);
  }
  [[nodiscard]] std::uint32_t history_kept() const {
    return history.value_or(uses(Strategy::kMerge) || uses(Strategy::kManual) ? 16 : 0);
  }
  [[nodiscard]] std::uint32_t weight_of(const AgentId& agent) const {
    const auto found = weights.find(agent.value());
    if (found != weights.end()) return found->second;
    return voters.empty() || voters.contains(agent) ? 1 : 0;
  }
};

// Reads "plan/*" as the prefix "plan/". Fails with kRejected for a '*' anywhere else.
[[nodiscard]] Result<std::string> policy_prefix(std::string_view text);

// Agents that vote with one weight, under a name that proposals use.
struct VotingRole {
  std::set<AgentId> agents;
  std::optional<std::uint32_t> weight;  // in thousandths; none: usual_weight() of its name
};

class Policies {
 public:
  // Errors: kRejected for a name that is taken, or without agents.
  [[nodiscard]] Status add_role(const std::string& name, VotingRole role);
  [[nodiscard]] const VotingRole* role(std::string_view name) const;  // null: there is none
  [[nodiscard]] std::string role_names() const;                       // for people
  Policies();
  // Fails with kRejected for a prefix given twice, or if this policy or a longer one would
  // contradict itself. Add shorter prefixes first, since one may waive a guard for those below it.
  [[nodiscard]] Status add(Policy policy);
  // The same for several policies, in any order.
  [[nodiscard]] Status add_all(std::vector<Policy> policies);
  [[nodiscard]] const Policy& of(std::string_view key) const;
  // For the strategy `custom`: a function that joins two values. Where it fails, or throws, the
  // next strategy of the chain decides. `samples`: values as they will be, for the laws. Errors:
  // kRejected with the law and the values that break it, or for a name given twice.
  [[nodiscard]] Status add_merger(const std::string& name, Merger merger,
                                  const std::vector<std::string>& samples);
  // Null: no such merger.
  [[nodiscard]] const Merger* merger(const std::string& name) const;
  // True iff of() says anything about packing.
  [[nodiscard]] bool choose_packing() const { return choose_packing_; }
  [[nodiscard]] bool detach_any() const { return detach_any_; }
  [[nodiscard]] bool count_votes() const { return count_votes_; }  // in a round, for any key
  // Prefixes whose durable keys have a time to live, so that nothing else is looked through for
  // them.
  [[nodiscard]] std::vector<std::string> mortal() const;
  // The longest round timeout that a policy sets; 0 if none does.
  [[nodiscard]] std::int64_t longest_timeout_millis() const;
  // Changes if the number of versions that any key keeps does. 0 if none are kept.
  [[nodiscard]] std::uint64_t hash_history_depths(std::uint32_t limit) const;
  [[nodiscard]] std::vector<std::string> signed_prefixes() const;
  // See Welcome::tree_merges.
  [[nodiscard]] std::map<std::string, std::string> tree_merges() const;

 private:
  // The given policy with the guards that it inherits, and the defaults of a tree.
  [[nodiscard]] Result<Policy> effective(const Policy& given) const;

  std::map<std::string, VotingRole, std::less<>> roles_;
  std::map<std::string, Policy, std::less<>> given_;
  std::map<std::string, Policy, std::less<>> by_prefix_;  // the effective policies
  std::map<std::string, Merger> mergers_;
  bool choose_packing_ = false;
  bool detach_any_ = false;
  bool count_votes_ = false;
};

}  // namespace waggle
