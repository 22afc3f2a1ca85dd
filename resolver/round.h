#pragma once

// What a sync round decides about one key, as pure functions. Offers for a mergeable type always
// join by that type. For a register, the policy's strategies are tried in order:
//
//   strategy | result                                         | falls through when
//   crdt     | the join of all values (resolver/join/join.h)  |
//   lww      | the greatest (timestamp, agent id)             | another value is within the window
//   fww      | the current value, else the least timestamp    | another value is within the window
//   vector   | the causally latest by vector clock            | different values are concurrent
//   quorum   | the value with enough of the roster's votes    | no value has enough
//   manual   | parked for a person                            |
//   keep     | the current value                              |
//
// Under `merge`, `custom`, and `vector` without clocks, each offer passes the chain in turn as a
// put does (resolver/turns.h).
//
// Equal values are never a conflict. The current value has no vote of its own, but gets that of
// each member that answered without a usable offer. A chain that falls through to `keep` gives
// `no_quorum` if it tried a quorum, and `rejected` otherwise. `timeout` means that no member
// answered; `partial` that a missing answer could have changed the result.
//
// An offer that cannot be merged, or that makes the value invalid, does not spoil the other offers.
//
// A round never overwrites a commit that it did not ask about. If the key changed since the
// request, joins, merge, lww and fww take the new value as an input; others report `moved`.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/messages/rounds.h"
#include "protocol/values/record.h"
#include "resolver/join/join.h"
#include "resolver/policy.h"

namespace waggle {

struct ValueRefusal {
  Reason reason = Reason::kNone;
  std::string text;
};

struct RoundQuestion {
  Revision asked;         // the key's version in the request; 0: no live record
  const Record* present;  // the record now; null or a tombstone: absent
  const Policy* policy;
  std::vector<RoundInput> answers;  // one for each member that spoke of the key, in roster order
  std::uint32_t roster = 0;
  std::uint64_t electorate = 0;        // votes of the roster by the policy's weights; 0: one each
  const Policies* policies = nullptr;  // of the mergers; null: none
  // The record of that version where the key's history is kept; empty or null: it isn't.
  std::function<RecordPtr(Revision)> history = {};
  // Members that answered without an offer and are only counted: never in `answers` too.
  struct Others {
    std::uint32_t members = 0;
    std::uint64_t votes = 0;
  };
  std::map<AnswerKind, Others> others = {};
  Revision next = Revision(1);  // of the commit that would hold the result
  // An offer with a base version for an absent key has missed the key's deletion. False if the
  // versions are the application's own numbers.
  bool deletions_known = false;
  std::string too_few_voters = {};  // if set, why neither a quorum nor its fallback may decide
  // Why a value that is made of offers cannot be committed. If this is empty, the caller checks.
  std::function<std::optional<ValueRefusal>(const Value&)> check = {};
};

struct RoundDecision {
  RoundOutcome outcome = RoundOutcome::kUnchanged;
  std::optional<std::size_t> winner;  // index of the answer whose offer is the value now
  std::optional<Value> made;          // the value now, where it is nobody's offer but made of them
  bool commit = false;                // false with a winner: it offered what stands already
  // A person decides among all offers and the committed value; with `partial` not yet. If there
  // are `disputed` offers, that is only among those.
  bool park = false;
  std::string rule;        // for the receipt, when offers were weighed
  bool joined = false;     // the value includes every offer that is not in `unused`
  MergeState merge_state;  // with a rule: what the key's record keeps from now on
  std::vector<UnusedOffer> unused;
  std::vector<std::size_t> repeated = {};  // sorted indexes of answers that the receipt leaves out
  std::string text = {};                   // a remark for the report
  std::vector<std::size_t> disputed = {};  // sorted indexes of the offers that are parked
  std::vector<std::size_t> order = {};     // indexes of the offers, if they were applied in turn
  std::vector<std::size_t> merged = {};  // sorted indexes of the offers whose changes the value has
  // The current value has its quorum only with the members that made no offer.
  bool by_silence = false;
};

// How many more members must answer, at least, before the decision is settled.
[[nodiscard]] std::size_t answers_needed(const RoundQuestion& question);
// True iff no missing answer can change the decision. A round of one key is over then.
[[nodiscard]] inline bool settled(const RoundQuestion& question) {
  return answers_needed(question) == 0;
}
[[nodiscard]] RoundDecision decide(const RoundQuestion& question);
// Why the offer does not fit the key's type, whatever the other offers are; empty if it does.
// `state_bytes` is the size of the record's merge state.
[[nodiscard]] std::optional<UnusedOffer> check_usable(const Policy& policy, const Record* present,
                                                      std::size_t state_bytes, RoundInput input);

}  // namespace waggle
