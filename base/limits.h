#pragma once

// The bounds that several folders share, with the relations between them asserted. Nearly every
// file includes this one, so the bounds of a feature or a folder are in its own limits.h.
// Configuration may only lower them. What happens at a bound is written beside it: nothing grows
// without limit.

#include <cstddef>
#include <cstdint>

namespace waggle::limits {

// Names and values. Beyond: the request is `rejected`.
inline constexpr std::size_t kKeyBytes = 1024;
inline constexpr std::size_t kIdBytes = 64;
inline constexpr std::size_t kValueBytes = std::size_t{1} << 20;
inline constexpr std::size_t kMetadataBytes = 4096;  // all pairs of one entry together
inline constexpr std::size_t kElementBytes = 1024;   // one element of a set, one field's name
inline constexpr std::size_t kObjectElementBytes = std::size_t{64} << 10;  // base/element.h
inline constexpr std::size_t kMapDepth = 8;                                // maps within each other
inline constexpr std::size_t kEdits = 4096;  // of one operation on a text or list

// One mutation. Beyond: `rejected{too_large}`.
inline constexpr std::size_t kGroupEntries = 256;
inline constexpr std::size_t kDependencies = 256;  // of one mutation
inline constexpr std::size_t kGroupBytes = std::size_t{512} << 10;
// A single value may be larger than a group's input, so that one put can carry a whole value.
inline constexpr std::size_t kCommitBytes = std::size_t{2} << 20;  // resulting records

// Frames. Beyond: ZeroMQ drops the connection (ZMQ_MAXMSGSIZE), the codec refuses.
inline constexpr std::size_t kFrameBytes = std::size_t{4} << 20;
inline constexpr std::size_t kChunkBytes = std::size_t{256} << 10;   // soft: cut at commits
inline constexpr std::size_t kUpdateBytes = std::size_t{256} << 10;  // soft: cut at commits
inline constexpr std::size_t kResultBytes = std::size_t{256} << 10;  // soft: cut at outcomes

// One writer's mutations sent and not yet confirmed. Beyond: `overloaded`.
inline constexpr std::uint64_t kWindow = 1024;
inline constexpr std::size_t kOwnThrough = 64;  // incarnations named in one context
// Incarnations that one session may write under. Beyond: it has to say hello anew.
inline constexpr std::size_t kSessionIncarnations = 512;
inline constexpr std::size_t kSubmitBytes = std::size_t{512} << 10;  // soft: one submit

// Swarms, members, rounds. Beyond: `overloaded`.
inline constexpr std::size_t kSwarms = 64;
inline constexpr std::size_t kSessions = 120'000;  // 100,000 members, and clients beside them
inline constexpr std::size_t kMailboxes = 2 * kSessions;  // and known members, per swarm
// Entities whose privacy settings failed, per call and in a swarm's memory.
inline constexpr std::size_t kBlockedEntities = 100'000;
inline constexpr std::size_t kRoundKeys = 1024;
inline constexpr std::size_t kOpenRounds = 64;
inline constexpr std::size_t kOffersPerAgent = 100'000;
inline constexpr std::size_t kMessageOffers = 1024;  // in one response or result
inline constexpr std::size_t kAnswerScopes = 64;     // answers retained per member, for deltas
inline constexpr std::size_t kClockEntries = 1024;   // of an offer's vector clock
inline constexpr std::size_t kSchedules = 1'000;     // of a swarm, and of a configuration
inline constexpr std::size_t kScheduleKeys = 32;
inline constexpr std::size_t kScheduleBacklog = 1'000;  // due times; beyond: the oldest are dropped
// Counter shares, field timestamps and vector clock of one key. Beyond: its offers are rejected.
inline constexpr std::size_t kMergeStateBytes = std::size_t{1} << 20;
// Released versions decode no more in one list. Beyond: reports and receipts give counts.
inline constexpr std::size_t kListedAgents = 20'000;
inline constexpr std::size_t kReceiptInputs = 2 * kListedAgents + 1;
// A report explains this many unused offers per key and only counts the rest.
inline constexpr std::size_t kUnusedOffersListed = 16;
// Keys and values of one agent's offers together. Beyond: `overloaded`.
inline constexpr std::size_t kOfferBytes = std::size_t{32} << 20;
inline constexpr std::size_t kMessageOfferBytes = std::size_t{2} << 20;  // values of one response

// Parked conflicts of a swarm, and values of one. Beyond: what stands stays, the write is a
// conflict.
inline constexpr std::size_t kConflictSides = 16;
// Values of one conflict together, so that it goes in one frame.
inline constexpr std::size_t kConflictBytes = std::size_t{3} << 20;
// Earlier versions of a key that a policy may keep.
inline constexpr std::size_t kHistoryVersions = 64;
// A value up to this size is kept with a receipt, so that its rule can be run again.
inline constexpr std::size_t kReceiptValueBytes = std::size_t{4} << 10;

// Ephemeral keys. Beyond: the write is `rejected` (a value) or `overloaded` (the swarm's together,
// which bounds what is sent at attach).
inline constexpr std::size_t kEphemeralValueBytes = std::size_t{64} << 10;
inline constexpr std::size_t kEphemeralBytes = std::size_t{8} << 20;

// Of claims, proposals and tasks, what the codec or a policy checks. Beyond: `rejected`.
inline constexpr std::size_t kClaimBytes = 512;  // of a pattern
inline constexpr std::size_t kVoters = 5'000;
inline constexpr std::size_t kTaskCan = 256;
inline constexpr std::size_t kTaskAfter = 256;

// Requests that wait for messages or tasks. Beyond: `rejected` (one request) or `overloaded`.
inline constexpr std::size_t kTasksPerWait = 10'000;
inline constexpr std::int64_t kWaitMillisMax = std::int64_t{7} * 24 * 3600 * 1000;

// The agent's own bounds. Beyond: the write is `overloaded`, held updates are dropped oldest first.
inline constexpr std::size_t kOutboxEntries = 100'000;
inline constexpr std::size_t kOutboxBytes = std::size_t{256} << 20;
inline constexpr std::size_t kSubscriptions = 64;          // per agent; more are rejected
inline constexpr std::size_t kSubscriptionPatterns = 256;  // per subscription; more are rejected
inline constexpr std::size_t kHeldUpdateBytes = std::size_t{8} << 20;

// Unsent bytes for one slow peer. Beyond: its session is dropped, it comes back by delta.
inline constexpr std::size_t kPeerQueueBytes = std::size_t{16} << 20;

// What one peer sent and the coordinator has not stepped yet. Beyond, it is thrown away.
inline constexpr std::size_t kPeerInboxBytes = std::size_t{64} << 20;

// Numbers that arithmetic must never reach: half of the range, so that next() can't wrap.
inline constexpr std::uint64_t kNumberMax = std::uint64_t{1} << 62;

static_assert(kGroupBytes < kValueBytes + kKeyBytes + kFrameBytes);
static_assert(kValueBytes < kCommitBytes, "one value must fit a commit");
static_assert(kCommitBytes + kChunkBytes < kFrameBytes, "a commit goes in one frame");
static_assert(kSubmitBytes + kValueBytes + kKeyBytes + kMetadataBytes < kFrameBytes);
static_assert(kResultBytes + kCommitBytes < kFrameBytes, "an outcome carries a record");
static_assert(kMessageOfferBytes + kMessageOffers * (kKeyBytes + 64) < kFrameBytes);
static_assert(kOfferBytes + kOffersPerAgent * 256 < kPeerInboxBytes, "an answer is sent at once");
static_assert(2 * kValueBytes <= kConflictBytes, "two values can always be parked");
static_assert(kConflictBytes + kConflictSides * 256 + kKeyBytes + kChunkBytes < kFrameBytes);
static_assert(kPeerQueueBytes > kFrameBytes);
static_assert(kPeerQueueBytes > 2 * kEphemeralBytes - 1, "a reader takes them all at attach");
static_assert(kUpdateBytes + kEphemeralValueBytes + kKeyBytes + kMetadataBytes < kFrameBytes);
static_assert(kHeldUpdateBytes > kCommitBytes);

}  // namespace waggle::limits
