#pragma once

// A counter that sync rounds feed is only correct together with the totals that each agent last
// offered (MergeState::shares). They travel in a reserved metadata entry from a history query to
// the replacement that restores the value.

#include "protocol/record.h"

namespace waggle {

inline constexpr const char* kSharesName = "~shares";

// Adds the entry. If the shares do not fit, read_shares() will refuse it.
[[nodiscard]] RecordPtr attach_shares(const RecordPtr& record);
// Returns null if there is no entry. Fails with kRejected.
[[nodiscard]] Result<MergeStatePtr> read_shares(const Metadata& metadata);

}  // namespace waggle
