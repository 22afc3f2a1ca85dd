#pragma once

// How long a record lives, and whose quota it counts against. Both are derived from the stored
// record, so they are the same after a restart.

#include <cstdint>
#include <optional>

#include "protocol/values/record.h"
#include "resolver/policy.h"

namespace waggle {

// In milliseconds: the shorter of the policy's time to live and the one that the write gave.
[[nodiscard]] std::optional<std::int64_t> effective_ttl(const Policy& policy,
                                                        const Metadata& metadata);

// What is left of the time to live that a write gave the record, as a metadata entry.
[[nodiscard]] Metadata remaining_ttl(const Record& record, std::int64_t wall_millis);
// The metadata that an application has given the record.
[[nodiscard]] Metadata annotations_of(const Record& record);
// The entries of `stored` that a write of a part leaves alone: the reserved ones that it does not
// give, and all annotations unless it gives some.
[[nodiscard]] Metadata not_replaced(Metadata stored, const Metadata& given);
// Adds the entries whose names are new, as far as there is room. The time to live comes first.
void add_kept(Metadata& metadata, const Metadata& kept);

// The writer, or the agent on whose behalf the coordinator wrote. All clients count as one agent.
[[nodiscard]] AgentId quota_owner(const Record& record);

}  // namespace waggle
