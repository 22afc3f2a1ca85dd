#pragma once

// Reserved metadata entries that qualify a request and are not stored.

namespace waggle {

// On a clear: also delete the keys that require a vote.
inline constexpr const char* kForceMetadata = "~force";
// On a settlement: the state_of() the conflict that the sender has seen.
inline constexpr const char* kConflictStateMetadata = "~state";

}  // namespace waggle
