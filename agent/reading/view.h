#pragma once

// What the application reads: the replica, with the agent's own pending writes applied on top, and
// the ephemeral keys.

#include <optional>
#include <string_view>
#include <vector>

#include "agent/ephemeral/ephemeral_copy.h"
#include "agent/following/follower.h"
#include "agent/writing/outbox.h"
#include "base/key_scan.h"

namespace waggle::agent_core {

// True if the operation replaces the whole value, whatever it was.
[[nodiscard]] bool overwrites(const Op& op);
// True if this write to a task's key reports on the task, retries it or cancels it.
[[nodiscard]] bool changes_task(const Op& op);
// True for a write that is in the view or waits for its condition, unless it was refused.
[[nodiscard]] bool is_expected(const Pending& write);
// True for a write that is left out of the view until its condition is known to hold.
[[nodiscard]] bool is_hidden(const Pending& write);

class View {
 public:
  View(const AgentId& agent, const Follower& follower, const Outbox& outbox,
       const EphemeralCopy& ephemeral)
      : follower_(follower), outbox_(outbox), ephemeral_(ephemeral), agent_(agent) {}

  [[nodiscard]] const Replica& replica() const { return follower_.replica(); }
  [[nodiscard]] const Outbox& outbox() const { return outbox_; }

  // Null if the key is absent. A pending write does not change the record's version.
  [[nodiscard]] RecordPtr find(const Key& key) const;
  // The first live keys of the scan, in its order.
  [[nodiscard]] std::vector<Change> list(const KeyScan& scan, std::size_t limit = SIZE_MAX) const;
  // The committed record with the writes for which is_expected() holds.
  [[nodiscard]] RecordPtr expected(const Key& key) const;
  // The committed record with one write, even if the replica has passed it.
  [[nodiscard]] RecordPtr with(const Key& key, const Pending& write) const;
  // The pending put or delete that hides newer commits of the key from the view, or null.
  [[nodiscard]] const Pending* hiding_write(const Key& key) const;
  [[nodiscard]] bool has_pending_write(const Key& key) const;
  // True if the key can be read before any state has arrived.
  [[nodiscard]] bool known_locally(const Key& key) const;
  // Outbox::select() of the writes that the replica does not reflect. In a partial replica, a group
  // stays in the overlay until all of its keys have arrived.
  template <auto kWanted>
  [[nodiscard]] const std::vector<const Pending*>& unreflected(const Key& key) const {
    return outbox_.select<kWanted>(key, follower_.cursor_of(key));
  }

 private:
  const Follower& follower_;
  const Outbox& outbox_;
  const EphemeralCopy& ephemeral_;
  const AgentId agent_;
};

}  // namespace waggle::agent_core
