#pragma once

// Works out what the author of each offer knew of its key, before the offers are weighed.

#include <functional>

#include "coordinator/state/history.h"
#include "protocol/storage/row.h"
#include "resolver/round.h"

namespace waggle {

// Finds a version of the key that has left the history. Returns null if it cannot.
using LoadVersion = std::function<RecordPtr(const Key&, const Author&)>;

struct BaseContext {
  const Key& key;
  const RecordPtr& present;
  Hlc round_time;  // the timestamp of the handlers' reports
  const History& history;
  const SwarmRow& swarm;
  const LoadVersion& load;  // may be empty
  bool is_amendment;
};

// True if a round needs an agent's previous report to tell which parts of the next one are new.
[[nodiscard]] constexpr bool has_removable_parts(ValueType type) {
  return type == ValueType::kMap || type == ValueType::kOrSet;
}

// Rewrites the offers of the question.
//
//  - `based_on` becomes the version that the author knew, counting its own writes and offers.
//  - An offer that knew the current version gets a later timestamp than that version has.
//  - `earlier_offer` is set if the ancestor is not a version in the history.
//  - Reports are stamped by when they last changed, and one that abstains becomes kBehind.
//  - Under `merge`, a report becomes its ancestor with the changes since the previous report. One
//    for a map or set keeps only those changes. If the previous one is forgotten, `lacks_previous`
//    is set.
//  - `may_predate_deletion` is set by the deletions that the swarm has forgotten.
void resolve_offer_bases(const BaseContext& context, RoundQuestion& question);

}  // namespace waggle
