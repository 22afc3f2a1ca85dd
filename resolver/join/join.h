#pragma once

// CRDT resolution: joins a key's current value with the offers of a round. The result does not
// depend on the order of the offers, and joining the same offers again does not change the value.

#include <optional>
#include <vector>

#include "crdt/merge_state.h"
#include "protocol/message.h"
#include "protocol/rounds/offer.h"
#include "protocol/values/record.h"

namespace waggle {

// One member's answer about one key.
struct RoundInput {
  AgentId agent;
  AnswerKind kind = AnswerKind::kSame;
  Offer offer;  // with kOffer
  // The author's own value from which a merge starts, if that never became a version of the key.
  RecordPtr earlier_offer = {};
  // The key was deleted, possibly after the offer was made, and has no tombstone any more.
  bool may_predate_deletion = false;
  bool is_report = false;       // of a handler
  bool repeats = false;         // an earlier round has weighed it
  bool follows_report = false;  // a round has weighed a report of its agent for this key
  // Its agent's previous report is forgotten, so nobody can tell what this one changes.
  bool lacks_previous = false;
  bool assigned_name = false;  // see SessionOptions
  RunId run = 0;               // with 0, a total simply replaces its agent's share
};

// What an offered total does to its agent's share of a counter.
enum class TotalEffect : std::uint8_t {
  kReplaces,
  kAdds,       // the share stays in the sum, and a new one begins
  kAmbiguous,  // a new process offers less, and may or may not count from its start
  kNameless,   // an agent with an assigned name has no count to continue
};
// `share` is null if there is none. `is_lower` compares the total with it.
[[nodiscard]] TotalEffect effect_of_total(const RoundInput& input, const OfferedTotal* share,
                                          bool is_lower);

// The totals for a counter that are lower than the same agents' previous ones.
class FallenTotals {
 public:
  void add(const AgentId& agent, Amount from, Amount to);
  // Names the first few. Empty if there are none.
  [[nodiscard]] std::string text() const;

 private:
  std::string named_;
  std::size_t count_ = 0;
};

struct Join {
  std::optional<Value> value;  // empty: the key is still absent
  MergeState state;
  std::vector<UnusedOffer> unused;
  std::vector<std::size_t> repeated = {};  // sorted indexes of inputs that a replay does not need
  FallenTotals falls = {};
};

// Joins registers. In JSON, numbers join by maximum, arrays by sorted union and objects field by
// field. Everything else goes to the last write, which also decides between different JSON kinds.
// An offer that names the type `register` is never merged with another value.
// `current` is null, a tombstone or a register; there must be at least one offer.
[[nodiscard]] Join join_registers(const Record* current, const std::vector<RoundInput>& inputs);
// True if join_registers() merges the two instead of choosing one.
[[nodiscard]] bool joins_by_structure(const Register& a, const Register& b);

// How a set stores an offered object. Receipts of version 0.2.0 and earlier need kAsText.
enum class SetObjects : std::uint8_t { kAsObjects, kAsText };

// The merge state from which a join starts. Of a tombstone's, only a counter's shares apply.
[[nodiscard]] MergeState state_to_join(ValueType type, const Record* current);
// Joins offers into a value of a mergeable type. `current` is null, a tombstone or of that type.
// An offer is used whole or not at all. New dots get `revision`.
[[nodiscard]] Join join_typed(ValueType type, const Record* current,
                              const std::vector<RoundInput>& inputs, Revision revision,
                              SetObjects objects = SetObjects::kAsObjects);
// The same as join_typed() for one offer, but its cost does not depend on the size of the merge
// state: Join::state has only the entries that it adds. REQUIRES: `current` is live and has a
// state.
[[nodiscard]] Join try_typed(const Record& current, const RoundInput& input, Revision revision);
// The same as join_typed(), but only for a counter or grow-counter whose offers are all usable
// integers of moderate size. Otherwise it returns nothing.
[[nodiscard]] std::optional<Join> join_counter_totals(ValueType type, const Record* current,
                                                      const std::vector<RoundInput>& inputs);
// True if an offer that names `named` fits a key of `type`: "set" fits every kind of set.
[[nodiscard]] bool fits_type(ValueType named, ValueType type);

}  // namespace waggle
