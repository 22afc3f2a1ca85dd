#pragma once

// A claim as a record: what makes it durable, and what everybody can read, watch and catch up with.
// Its key is kClaimKeys and the pattern. The value is the checkpoint, the last that a holder said
// of its work, which the next one begins with; the metadata say who holds it:
//
//   holder, process, label, handed_by, token, ttl_ms, of   ("session": ends with it too; "time")
//   key                                         fingerprint of the holder's, where there are keys
//   asked                                       of a task's or a client's: the request that took it
//   started                                     of a task's: Unix milliseconds
//   file                                        the claimed path is no directory
//   part_of                                     see listed_claims()
//   ended, token                                nobody holds it, and the checkpoint waits
//   ended, stopping (in place of holder)        see Claim::stopping
//
// The keys are written by the coordinator alone.

#include <optional>
#include <string_view>
#include <vector>

#include "features/claims/claims.h"
#include "protocol/keys/work_keys.h"
#include "protocol/values/record.h"

namespace waggle {

[[nodiscard]] Key claim_key(std::string_view pattern);
// REQUIRES: is_claim_key(key).
[[nodiscard]] std::string_view pattern_of(std::string_view claim_key);

[[nodiscard]] Metadata to_metadata(const Claim& claim);
// Each path of a list also has a record under its own name, so that readers need not know of lists.
// It names no process, because only the list is renewed and released. Empty for other claims.
[[nodiscard]] std::vector<Claim> listed_claims(const Claim& list);
// The first path of a list that overlaps `wanted`, or else the claim itself.
[[nodiscard]] Claim part_in_way(const Claim& claim, const Claim& wanted);
// Nothing: nobody holds it, or the record is not one of a claim.
[[nodiscard]] std::optional<Claim> claim_of(const Key& key, const Record& record);
[[nodiscard]] std::optional<Claim> stopping_claim_of(const Key& key, const Record& record);
// Empty: nothing was said.
[[nodiscard]] std::optional<Register> checkpoint_of(const Record* record);

}  // namespace waggle
