#pragma once

// Each subscription is a stream on which the agent keeps one poll outstanding. The coordinator
// holds the poll until there is something to send and the delivery options allow it. A batch takes
// the subscription's keys from one revision to a later one, and may span several updates.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "crdt/rules/author.h"
#include "protocol/message.h"
#include "protocol/sessions/delivery_options.h"
#include "protocol/values/record.h"

namespace waggle {

// What a session receives over its request connection. DO NOT CHANGE the numbers.
enum class RelayMode : std::uint8_t {
  kNone = 0,    // nothing: the broadcast socket works after all
  kAll = 1,     // every broadcast
  kRounds = 2,  // only state requests; a partial replica polls for the rest
};

// Attaches a session without the broadcast socket. The reply is Attached.
struct RelayRequest {
  static constexpr MessageKind kKind{34, "relay_request"};
  SessionId session;
  RelayMode mode = RelayMode::kNone;
};

struct SubscriptionPoll {
  static constexpr MessageKind kKind{35, "subscription_poll"};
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
  // These resume a batch that a lost session has cut short. Of the revision after `since`, the
  // agent has the keys up to `after`. If that batch was a snapshot, `base` is its revision.
  Key after = {};
  Revision base = {};
};

// No key of `stream` changed between `since` and the batch that carries this notice.
struct UnchangedStream {
  std::uint64_t stream = 0;
  Revision since;
};

struct SubscriptionUpdate {
  static constexpr MessageKind kKind{36, "subscription_update"};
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
  // Before the last update: the wire_size of the rest of the batch, whose durable changes are in
  // the order of version and key. `at` and `snapshot` are set too.
  std::uint64_t remaining = 0;
};

}  // namespace waggle
