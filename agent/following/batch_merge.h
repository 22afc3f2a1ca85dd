#pragma once

// Works out what a subscription's batch changes in a replica that other subscriptions share.

#include <vector>

#include "agent/ephemeral/ephemeral_copy.h"
#include "agent/following/replica.h"
#include "agent/following/subscriptions.h"

namespace waggle {

// Refers to its arguments. `stream` must have a complete batch.
class BatchMerge {
 public:
  BatchMerge(const Subscriptions& subscriptions, const SubscriptionStream& stream)
      : subscriptions_(subscriptions), stream_(stream), batch_(*stream.batch()) {}

  // Whole records and tombstones. Fails if a delta does not fit the record in the replica.
  [[nodiscard]] Result<std::vector<Change>> durable_changes(const Replica& replica) const;
  [[nodiscard]] std::vector<Change> ephemeral_changes(const EphemeralCopy& copy) const;
  // True if the batch's digest shows that the replica, with the changes applied, is damaged.
  [[nodiscard]] bool digest_differs(const Replica& replica) const;

 private:
  // False if the key belongs to another stream, or another has delivered a newer state of it.
  [[nodiscard]] bool decides(const Key& key, bool ephemeral) const;
  template <typename Map>
  void delete_omitted(const Map& held, bool ephemeral, std::vector<Change>& changes) const;

  const Subscriptions& subscriptions_;
  const SubscriptionStream& stream_;
  const SubscriptionUpdate& batch_;
};

}  // namespace waggle
