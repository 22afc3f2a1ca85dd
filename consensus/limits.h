#pragma once

// The bounds of proposals and votes.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace waggle::limits {

// Proposals of a swarm. Beyond: `rejected`; of the closed ones the oldest are deleted.
inline constexpr std::size_t kProposals = 1'000;  // open
inline constexpr std::size_t kProposalsKept = 1'000;
// Of a signed vote as the record of its proposal shows it, reason included. Beyond: `rejected`.
inline constexpr std::size_t kSignedVoteBytes = 640;
// Kept free in that record for who voted late.
inline constexpr std::size_t kProposalSpareBytes = std::size_t{64} << 10;
inline constexpr std::size_t kProposalBytes = std::size_t{256} << 10;  // as it is given
inline constexpr std::size_t kProposedWrites = 64;
inline constexpr std::size_t kOptions = 16;
inline constexpr std::size_t kRoles = 16;  // that one names
inline constexpr std::uint32_t kVoteWeight = 1'000;
inline constexpr std::size_t kRefusedVotes = 100;
inline constexpr std::size_t kRefusedVoteBytes = 1'024;  // whose, and why
inline constexpr std::int64_t kProposalMillisMin = 100;
inline constexpr std::int64_t kProposalMillisMax = std::int64_t{30} * 24 * 3600 * 1000;

}  // namespace waggle::limits
