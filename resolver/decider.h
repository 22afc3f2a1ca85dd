#pragma once

// Applies a policy's strategies to the offers for a register. Only resolver/round.cc uses this.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resolver/round.h"

namespace waggle::deciding {

[[nodiscard]] const MergeState& merge_state_of(const Record* record);
[[nodiscard]] RoundDecision reject_offers(const RoundQuestion& q, Reason reason,
                                          const std::string& text);
// The number of members that have answered.
[[nodiscard]] std::size_t answered(const RoundQuestion& q);
[[nodiscard]] bool has_offer(const RoundQuestion& q);
// True if the offer is based on a value that has been deleted since.
[[nodiscard]] bool misses_deletion(const RoundQuestion& q, const RoundInput& input);

// In a round with very many offers, the most bytes that may be processed again for each of them.
[[nodiscard]] std::optional<std::size_t> work_limit(const RoundQuestion& q);
inline constexpr const char* kTooMuchWork =
    "the value is too large for a round with this many offers; use several keys";

// Votes for each value: the committed one has the index answers.size().
struct Tally {
  std::map<std::size_t, std::uint64_t> votes;  // by the first answer that holds the value
  std::size_t best = 0;
  std::uint64_t most = 0;
  std::uint64_t answered = 0;  // votes of all who answered, whatever they said
};

[[nodiscard]] Tally tally(const RoundQuestion& q);
[[nodiscard]] std::uint64_t electorate_of(const RoundQuestion& q);
[[nodiscard]] bool has_quorum(const RoundQuestion& q, const Tally& votes);

// Walks the chain of the policy.
class Decider {
 public:
  explicit Decider(const RoundQuestion& question) : q_(question) {}

  [[nodiscard]] RoundDecision decide();

 private:
  [[nodiscard]] std::optional<RoundDecision> ask(Strategy strategy);
  std::optional<RoundDecision> pass(std::string_view rule);
  [[nodiscard]] bool missed_deletion() const;
  [[nodiscard]] bool has_outdated_offer() const;
  // Applies when there are several values, counting the current one, and all are equal.
  [[nodiscard]] std::optional<RoundDecision> all_equal() const;
  [[nodiscard]] RoundDecision keep() const;
  [[nodiscard]] RoundDecision crdt() const;
  [[nodiscard]] RoundDecision parked() const;
  [[nodiscard]] RoundDecision takes(std::size_t winner, std::string rule) const;
  [[nodiscard]] RoundDecision makes(Register value, std::string rule) const;
  // With `overlaps`, the merge may have dropped some changes.
  [[nodiscard]] bool has_changes_of(const Register& value, const RoundInput& input,
                                    bool overlaps) const;
  [[nodiscard]] std::optional<RoundDecision> quorum();
  // The committed record is an input too: of fww the only one, where it is live.
  [[nodiscard]] std::optional<RoundDecision> by_stamp(bool greatest);
  [[nodiscard]] std::optional<RoundDecision> by_clock();
  [[nodiscard]] std::optional<RoundDecision> by_version();
  // See resolver/turns.h.
  [[nodiscard]] std::optional<RoundDecision> in_turn(Strategy strategy);
  [[nodiscard]] RecordPtr base_of(const RoundInput& input) const;
  [[nodiscard]] RecordPtr record_at(Revision version) const;

  const RoundQuestion& q_;
  bool no_quorum_ = false;
  std::string passed_;
};

}  // namespace waggle::deciding
