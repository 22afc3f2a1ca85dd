#pragma once

// Conflict kinds and rejection reasons. Their numbers are part of the wire and store formats.

#include <cstdint>
#include <string_view>

namespace waggle {

// DO NOT CHANGE the numbers.
enum class ConflictKind : std::uint8_t {
  kNone = 0,
  kVersionMismatch = 1,   // the expected version does not hold
  kConcurrentUpdate = 2,  // another writer changed the key meanwhile
  kClockDivergence = 3,
  kDeleteUpdate = 4,  // deleted by one, written by the other
  kFieldConflict = 5,
  kMoveConflict = 6,
  kDataInconsistency = 7,  // same version, other content: a damaged replica
  kDependencyChanged = 8,  // a key that the write depends on has another version
};
[[nodiscard]] std::string_view to_text(ConflictKind kind);

// Why a mutation was refused for good. DO NOT CHANGE the numbers.
enum class Reason : std::uint8_t {
  kNone = 0,
  kTypeMismatch = 1,
  kTooLarge = 2,
  kOverflow = 3,
  kInvalid = 4,
  kClockAhead = 5,  // code unavailable; `head` and the coordinator's time are told
  kDiskFull = 6,
  kWriterForgotten = 7,
  kStateFull = 8,  // state_bytes_max reached
  kForeignEpoch = 9,
  kWindow = 10,
  kNoSwarm = 11,
  kBaseLost = 12,       // the history that would be needed was folded or dropped
  kNotEnough = 13,      // a bounded counter has too little left
  kOutOfRange = 14,     // a position beyond the end of a text or list
  kWrongClass = 15,     // a durable write of an ephemeral key, or the other way round
  kClaimed = 16,        // the key is under a claim, whose token was not given
  kStaleToken = 17,     // the claim of that token is not held any more
  kReserved = 18,       // of the coordinator's own keys
  kNotVoter = 19,       // not in the electorate, or not whose vote or proposal it is
  kClosed = 20,         // the proposal is decided
  kVoted = 21,          // it has voted, and votes can't be changed
  kNeedsProposal = 22,  // the key is written by approved proposals only
  kTooMany = 23,        // of something that is bounded
  kNotAllowed = 24,     // by the coordinator's access rules
  kNotSigned = 25,      // as the policy wants it, or the signature is not that of the writer
  kRateLimit = 26,      // more than this agent may send; `retry_millis` says when to come back
  kNotSealed = 27,      // as the policy wants it
  kUnknownRecipient = 28,
  kMailboxFull = 29,
  kExpired = 30,  // the write arrived after its expiry
  kLost = 31,     // a restore has undone it; only agents give this reason
};
inline constexpr Reason kLastReason = Reason::kLost;
[[nodiscard]] std::string_view to_text(Reason reason);

}  // namespace waggle
