#pragma once

// The feature bits that Hello and Welcome announce.

#include <cstdint>

namespace waggle {

// Of `features`: what an agent knows beyond the first release.
inline constexpr std::uint64_t kFeatureViews = 1;          // Welcome::view, StateUpdate::elided
inline constexpr std::uint64_t kFeatureOfferHints = 2;     // Offer::hints
inline constexpr std::uint64_t kFeatureSubscriptions = 4;  // protocol/subscription.h
inline constexpr std::uint64_t kFeatureHistory = 256;      // protocol/history.h, ReplaceOp, purges
inline constexpr std::uint64_t kFeaturePresence = 512;
inline constexpr std::uint64_t kFeatureRealtime = 1024;
inline constexpr std::uint64_t kFeatureInspection = 65536;  // protocol/inspection.h
// Trees and compressed frames. Bits 17 to 19 belong to protocol/interval.h.
inline constexpr std::uint64_t kFeatureTrees = 1 << 20;
inline constexpr std::uint64_t kFeatureMinOffers = 1 << 21;  // SyncRequest::min_offers
inline constexpr std::uint64_t kFeatureEntrySeen = 1 << 22;  // Entry::seen
// ListQuery::with_shares, counter shares of any size, replacements of entities, and kReclaim.
inline constexpr std::uint64_t kFeatureWholeObjects = 1 << 26;
// In a hello to a cluster node: forward this session instead of redirecting it.
inline constexpr std::uint64_t kFeatureForwardMe = 1 << 27;
// An agent's key and rights also hold for its instances; see protocol/instance.h.
inline constexpr std::uint64_t kFeatureInstances = 1 << 29;
// StateResponse::delta, and the compact forms of Submit and SubmitResult.
inline constexpr std::uint64_t kFeatureCompactMessages = 1 << 30;
// Messages, AwaitQuery, claims on files, and the values of crdt/extensions.h.
inline constexpr std::uint64_t kFeatureTeams = std::uint64_t{1} << 31;
inline constexpr std::uint64_t kFeatureDependencies = std::uint64_t{1} << 32;  // of an Entry
// The extended form of presence payloads; see features/presence/codec.h.
inline constexpr std::uint64_t kFeatureExtendedPresence = std::uint64_t{1} << 36;
// Stubs (crdt/stub.h), uploads and fetches.
inline constexpr std::uint64_t kFeatureDetachedValues = std::uint64_t{1} << 37;
// Only in a Hello, and not part of kFeatures: the replica takes stubs in place of detached values.
inline constexpr std::uint64_t kFeatureHoldsStubs = std::uint64_t{1} << 38;
// Only in a Hello, and not part of kFeatures: the agent reads every StateUpdate::settled_offers.
// Bit 39 announced tags of another form, and is ignored.
inline constexpr std::uint64_t kFeatureBroadcastResults = std::uint64_t{1} << 41;
// Predicted real-time updates; see features/realtime/packets.h.
inline constexpr std::uint64_t kFeatureRealtimePredictions = std::uint64_t{1} << 40;
// OfferOutcome::fate, Offer::serial, OfferBasis::since and BaseDetails::after_offer.
inline constexpr std::uint64_t kFeatureOfferFates = std::uint64_t{1} << 42;
inline constexpr std::uint64_t kFeatureColonInTaskIds = std::uint64_t{1} << 44;
inline constexpr std::uint64_t kFeatureManySchedules = std::uint64_t{1} << 45;  // over 64 in a list
inline constexpr std::uint64_t kFeatureOfferBases = std::uint64_t{1} << 47;     // Offer::basis
// Mutation::kind. An agent with it rebuilds the writes behind a refused one before it confirms the
// refusal, and a coordinator with it postpones those writes until then.
inline constexpr std::uint64_t kFeatureRebuilding = std::uint64_t{1} << 48;
// Only in a Hello, and not part of kFeatures: the front end picked the first free instance.
inline constexpr std::uint64_t kFeatureAssignedName = std::uint64_t{1} << 49;
// A request for a task keeps its place by heartbeats; see HeartbeatAck::waiting.
inline constexpr std::uint64_t kFeatureStandingWaits = std::uint64_t{1} << 51;
// Withdraw, notices of revoked claims, and the output of a failed task.
inline constexpr std::uint64_t kFeatureWorkerLifeCycle = std::uint64_t{1} << 52;
// StateResponse::incomplete, and OfferBasis::absent_at beside a received version.
inline constexpr std::uint64_t kFeatureIncompleteAnswers = std::uint64_t{1} << 53;
inline constexpr std::uint64_t kFeatureBases = std::uint64_t{1} << 54;  // Entry::base
// Only in a Hello, and not part of kFeatures: the agent's outbox is in a data directory.
inline constexpr std::uint64_t kFeatureStoredOutbox = std::uint64_t{1} << 55;
// Flow control (runtime/io/flow/), compact chunks with values of any size, resumed batches, and
// changes that leave out the reader's own values.
inline constexpr std::uint64_t kFeatureSlowLinks = std::uint64_t{1} << 56;
// Set operations without elements, and edits that change nothing.
inline constexpr std::uint64_t kFeatureEmptyWrites = std::uint64_t{1} << 57;
// StateResponse::handler_failed.
inline constexpr std::uint64_t kFeatureFailedHandlers = std::uint64_t{1} << 58;
inline constexpr std::uint64_t kFeaturePathLists = std::uint64_t{1} << 59;  // ClaimRequest::paths
// ClaimRequest::after.
inline constexpr std::uint64_t kFeatureChainedTakes = std::uint64_t{1} << 60;
// Presence payloads with time zones; see features/presence/codec.h.
inline constexpr std::uint64_t kFeatureLocalTime = std::uint64_t{1} << 61;
// ListQuery::reverse, escaped and keys_only.
inline constexpr std::uint64_t kFeatureListOptions = std::uint64_t{1} << 62;

// The features of 0.3.0. Clients need a coordinator that has them all.
inline constexpr std::uint64_t kRequiredFeatures =
    kFeatureEmptyWrites | kFeatureDependencies | kFeatureViews | kFeatureOfferHints |
    kFeatureSubscriptions | kFeatureHistory | kFeaturePresence | kFeatureRealtime |
    kFeatureInspection | kFeatureTrees | kFeatureMinOffers | kFeatureEntrySeen |
    kFeatureWholeObjects | kFeatureInstances | kFeatureCompactMessages | kFeatureTeams |
    kFeatureRealtimePredictions | kFeatureExtendedPresence | kFeatureOfferBases |
    kFeatureRebuilding | kFeatureWorkerLifeCycle | kFeatureFailedHandlers | kFeaturePathLists |
    kFeatureLocalTime | kFeatureListOptions | kFeatureChainedTakes;
inline constexpr std::uint64_t kFeaturesOf04 =
    kRequiredFeatures | kFeatureIncompleteAnswers | kFeatureBases | kFeatureSlowLinks |
    kFeatureDetachedValues | kFeatureOfferFates | kFeatureStandingWaits | kFeatureColonInTaskIds;
inline constexpr std::uint64_t kFeatures = kFeaturesOf04 | kFeatureManySchedules;

// Test a feature's bit for what that bit stands for, and the release for any other behaviour.
enum class Release : std::uint8_t { kOlder, k03, k04 };

// The latest of these releases whose features the peer has.
[[nodiscard]] constexpr Release release_of(std::uint64_t features) {
  const auto has = [features](std::uint64_t all) { return (features & all) == all; };
  if (has(kFeaturesOf04)) return Release::k04;
  return has(kRequiredFeatures) ? Release::k03 : Release::kOlder;
}

[[nodiscard]] constexpr bool is_supported_coordinator(std::uint64_t features) {
  return release_of(features) >= Release::k03;
}
inline constexpr const char* kCoordinatorTooOld =
    "the coordinator is too old: this client needs version 0.3.0 or later; upgrade it first";

}  // namespace waggle
