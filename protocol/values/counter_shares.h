#pragma once

// A counter that sync rounds feed is only correct together with the totals that each agent last
// offered (MergeState::shares). They travel in a reserved metadata entry from a query to the
// replacement that restores the value. The entry does not count against limits::kMetadataBytes.
// Its text is the hexadecimal form of:
//
//   shares := { path agent signed_total [run "" refused_run] }*

#include "protocol/values/record.h"

namespace waggle {

inline constexpr const char* kSharesName = "~shares";

// Adds the entry.
[[nodiscard]] RecordPtr attach_shares(const RecordPtr& record);
// Like check_metadata(), for metadata that may carry shares.
[[nodiscard]] Status check_metadata_with_shares(const Metadata& metadata);
// Returns null if there is no entry. Fails with kRejected.
[[nodiscard]] Result<MergeStatePtr> read_shares(const Metadata& metadata);

}  // namespace waggle
