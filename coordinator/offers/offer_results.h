#pragma once

// Gives the offers of a round their outcomes, records them as spent, and notifies their agents.

#include <optional>
#include <vector>

#include "coordinator/swarm.h"

namespace waggle::coord {

// The outcome of an offer by the key's record alone, which may be null: taken or lost.
[[nodiscard]] OfferOutcome compare_offer(const Answer& answer, const Record* record);

// For a settlement that has been committed. Add its keys in ascending order.
class OfferResults {
 public:
  // In an amendment, most offers are spent already, and may have been followed by others.
  enum class Kind : std::uint8_t { kSlice, kAmendment };

  OfferResults(Swarm& swarm, const Round& round, const Settlement& settlement, Kind kind)
      : swarm_(swarm),
        round_(round),
        settlement_(settlement),
        kind_(kind),
        results_(round.asking.roster.size()) {}

  // Returns the key's record if it has a mergeable type and includes all of its offers.
  RecordPtr add(const Settlement::Named& named);
  void send(StepContext& step);

 private:
  // Consecutive keys of the round that include all of their offers and have the same version.
  struct MergedRange {
    const Key* first;
    const Key* last;
    Revision version;
  };

  // Empty if the offer gets no outcome from this round.
  [[nodiscard]] std::optional<OfferOutcome> outcome_of(const Settlement::Named& named,
                                                       std::size_t index, const Record* record,
                                                       const UnusedOffer* unused) const;
  [[nodiscard]] bool fits_broadcast() const;
  // Adds the member's offers for the keys of `ranges_`.
  void add_merged(std::size_t member);

  Swarm& swarm_;
  const Round& round_;
  const Settlement& settlement_;
  const Kind kind_;
  std::vector<OfferResult> results_;  // in the order of the roster
  std::vector<MergedRange> ranges_;
  bool range_open_ = false;  // the last range ends with the previous key
};

}  // namespace waggle::coord
