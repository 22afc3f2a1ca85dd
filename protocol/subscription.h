#pragma once

// Messages and commands of partial replicas.
//
// Each subscription is a stream on which the agent keeps one poll outstanding. The coordinator
// holds the poll until there is something to send and the delivery options allow it. A batch takes
// the subscription's keys from one revision to a later one, and may span several updates.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "crdt/rules/author.h"
#include "protocol/delivery_options.h"
#include "protocol/record.h"

namespace waggle {

struct KeySubscription {
  std::string name;
  std::vector<std::string> patterns;  // keys or globs
  DeliveryOptions options{};
};

// The part of a swarm that an agent starts with.
struct PartialReplicaOptions {
  std::vector<KeySubscription> subscriptions{};
  std::uint64_t bytes_per_second = 0;  // shared by all subscriptions; 0: no limit
};

[[nodiscard]] Status check_subscription(const KeySubscription& subscription);
[[nodiscard]] Status check_partial_replica(const PartialReplicaOptions& options);
// In interval mode each sync fetches all changes at once, so pacing would have no effect.
[[nodiscard]] Status check_unpaced(const KeySubscription& subscription);
[[nodiscard]] Status check_unpaced(const PartialReplicaOptions& options);
[[nodiscard]] bool selects_key(const std::vector<std::string>& patterns, const Key& key);
// Compares only the text before the first wildcard, so it may report an overlap that is none.
[[nodiscard]] bool patterns_may_overlap(const std::vector<std::string>& first,
                                        const std::vector<std::string>& second);

// What a session receives over its request connection. DO NOT CHANGE the numbers.
enum class RelayMode : std::uint8_t {
  kNone = 0,    // nothing: the broadcast socket works after all
  kAll = 1,     // every broadcast
  kRounds = 2,  // only state requests; a partial replica polls for the rest
};

// Attaches a session without the broadcast socket. The reply is Attached.
struct RelayRequest {
  SessionId session;
  RelayMode mode = RelayMode::kNone;
};

struct SubscriptionPoll {
  SessionId session;
  RequestId request;  // increases with every poll of the session
  std::uint64_t stream = 0;
  std::uint64_t received = 0;  // the last update received on this stream
  bool immediate = false;      // reply now, regardless of pacing
  bool eager = false;          // reply after any commit, even if no subscribed key changed
  bool retry = false;          // repeat a lost update, or confirm that nothing changed
  std::vector<std::uint64_t> open_streams;  // all others are closed

  // The rest is read only when the poll opens the stream.
  Revision since;                     // what the agent has; 0 asks for a snapshot
  std::vector<std::string> patterns;  // empty: the records of the agent's own claims
  DeliveryOptions options;
  std::uint64_t total_bytes_per_second = 0;
  std::uint32_t update_bytes_max = 0;  // 0: the coordinator's default
};

// No key of `stream` changed between `since` and the batch that carries this notice.
struct UnchangedStream {
  std::uint64_t stream = 0;
  Revision since;
};

struct SubscriptionUpdate {
  SessionId session;
  std::uint64_t stream = 0;
  std::uint64_t sequence = 0;   // 1, 2, ... on the stream
  std::vector<Change> changes;  // durable and ephemeral
  bool last = false;            // completes the batch, which the remaining fields describe

  RequestId poll;  // the batch was made after this poll arrived
  Revision at;
  Revision ephemeral_at;
  // Keys that the batch omits are absent. For ephemeral keys this is also true of the first batch.
  bool snapshot = false;
  std::optional<Hash128> digest;    // of the stream's durable keys; sent occasionally
  std::vector<OwnThrough> applied;  // the agent's writes that `at` includes
  std::vector<UnchangedStream> unchanged;
};

struct SubscriptionCommand {
  enum class Verb : std::uint8_t { kList, kSubscribe, kUnsubscribe };
  RequestId request{};
  Verb verb = Verb::kList;
  KeySubscription subscription{};
};

struct SubscriptionState {
  KeySubscription subscription;  // its ttl is the time remaining
  std::optional<Cursor> cursor;  // empty until its keys have arrived
};

// Answers a SubscriptionCommand with the subscriptions now in effect.
struct SubscriptionsListed {
  RequestId request;
  std::vector<SubscriptionState> subscriptions;
};

struct SubscriptionExpired {
  std::string name;
};

}  // namespace waggle
