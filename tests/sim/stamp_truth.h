#pragma once

// `stamps`: what a write's stamp may do, and what it may not, commit by commit.
//
//   - of two concurrent writes of a register under lww the one with the greater (stamp, agent)
//   stands,
//     whichever came first
//   - no stamp that was more than the allowed drift ahead of the coordinator is in a commit
//   - the coordinator's own stamps rise while it runs, and above the records that they replace,
//     whatever its wall clock does
//
// One thread.

#include <cstdint>
#include <functional>
#include <string>

#include "base/hlc.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"
#include "tests/sim/story.h"

namespace waggle::sim {

class StampTruth {
 public:
  using Found = std::function<void(CheckerName checker, std::string text)>;

  // Every record, as it is committed.
  void take(const std::string& what, const Key& key, const Record& record, const Record* before,
            const Found& found);
  // A write that was committed over a record that it had not seen.
  static void check_winner(const std::string& what, const Key& key, const Entry& entry,
                           const Record& record, const Record& before, const Found& found);
  // A write that was answered with a conflict: what stood must be the later one.
  // `stamp` is the earliest that the write had: which of them was judged is not known.
  static void check_loser(Hlc stamp, const AgentId& agent, const Outcome& outcome,
                          const Found& found);

 private:
  Hlc own_;
  Incarnation start_;           // of the coordinator that gave it
  std::int64_t wall_peak_ = 0;  // the latest wall time of any commit
};

}  // namespace waggle::sim
