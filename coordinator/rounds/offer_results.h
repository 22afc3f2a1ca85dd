#pragma once

// Tells the members of a round what became of their offers.

#include <vector>

#include "coordinator/rounds/round_committer.h"
#include "coordinator/services/publisher.h"

namespace waggle::coord {

// Sends as many messages as the outcomes need, and none for an empty result.
void send_offer_result(StepContext& step, const Session& session, OfferResult result);

// Collects the results of a settlement that has been committed. Add keys in ascending order, and
// call omit() wherever keys of the round are left out.
class OfferResults {
 public:
  OfferResults(const Ledger& ledger, const RoundCommitter& committer, const Round& round,
               const Settlement& settlement)
      : ledger_(ledger),
        committer_(committer),
        round_(round),
        settlement_(settlement),
        results_(round.asking.roster.size()) {}

  // Returns the key's record if it has a mergeable type and includes all of its offers.
  RecordPtr add(const Settlement::Named& named);
  // Answers only the offers that were merged, or are sides of the key's conflict.
  void add_parked(const Settlement::Named& named, const Settlement::Weighed& weighed,
                  const ConflictInbox& inbox);
  void omit() { range_open_ = false; }
  // With a publisher, results may travel in the update of the last commit.
  void send(StepContext& step, Publisher* publisher = nullptr);

 private:
  // Consecutive keys of the round that include all of their offers and have the same version.
  struct MergedRange {
    const Key* first;
    const Key* last;
    Revision version;
  };

  void add_outcome(const Word& word);
  // Adds the member's offers for the keys of `ranges_`.
  void add_merged(std::size_t member);

  const Ledger& ledger_;
  const RoundCommitter& committer_;
  const Round& round_;
  const Settlement& settlement_;
  std::vector<OfferResult> results_;  // in the order of the roster
  std::vector<MergedRange> ranges_;
  bool range_open_ = false;  // the last range ends with the previous key
};

}  // namespace waggle::coord
