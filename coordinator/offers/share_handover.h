#pragma once

// When a new process of an agent counts from its start, the earlier share stays in the counter's
// sum. It is also kept for a while under a reserved name, because its process may only have been
// cut off. If that returns, it continues its share instead of adding its count again.
//
// After a counter's deletion, every new process begins a new share, unless it repeats the old one.

#include <vector>

#include "resolver/join/join.h"

namespace waggle {

// True for a report of the total that its agent had when the counter was deleted.
[[nodiscard]] bool repeats_deleted_share(const Record* current, const RoundInput& input);

// The record in which each process that begins a share finds only its own shares under its
// agent's name. Null if that is `current`, which may be null itself.
[[nodiscard]] RecordPtr hand_over_shares(const Record* current,
                                         const std::vector<RoundInput>& answers);

}  // namespace waggle
