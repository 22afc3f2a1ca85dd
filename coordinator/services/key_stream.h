#pragma once

// The coordinator's side of one key subscription. Changes coalesce here until a batch is cut. The
// batch is then fixed, so a slow reader always finishes it, however fast the keys change.

#include <cstddef>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "coordinator/admission/read_filter.h"
#include "coordinator/services/ephemeral_keys.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/sessions/subscription.h"

namespace waggle::coord {

// The data that streams read.
struct KeySource {
  const SwarmState& state;
  const EphemeralKeys& ephemeral;
  const ReadFilter& filter;
};

class KeyStream {
 public:
  KeyStream(const KeySource& source, const Session& session, const SubscriptionPoll& opening);

  // Every key of the stream starts with one of these.
  [[nodiscard]] std::set<std::string> prefixes() const;
  [[nodiscard]] bool overlaps(const KeyStream& other) const;
  // For streams that share keys, where the version that the reader holds is unknown.
  void disable_deltas() { deltas_ = false; }

  // Queues the change and returns true if it belongs to this stream.
  bool offer(const Change& change);
  void require_snapshot();

  // The revision of the last batch, and whether any key has changed since.
  [[nodiscard]] Revision through() const { return through_; }
  [[nodiscard]] bool has_durable_changes() const {
    return first_ || snapshot_ || !durable_.empty();
  }
  [[nodiscard]] bool has_changes() const { return has_durable_changes() || !ephemeral_.empty(); }

  // Moves the queued changes into a batch at the head. Returns its description, without changes.
  [[nodiscard]] SubscriptionUpdate cut_batch(Instant now);
  [[nodiscard]] bool batch_open() const { return !batch_.empty(); }
  // The size of what take() has left of the batch.
  [[nodiscard]] std::size_t batch_bytes() const { return batch_bytes_; }
  // Moves about `max_bytes` of the batch, and at least one change, to `out`. Returns their size.
  std::size_t take(std::size_t max_bytes, std::vector<Change>& out);
  // The number of keys examined since the last call.
  [[nodiscard]] std::size_t take_scan_cost();

 private:
  template <typename Visit>
  void scan(Visit visit);
  bool selects(const Change& change);
  void load();
  [[nodiscard]] std::size_t size_of(const Change& change) const;

  KeySource source_;
  RightsPtr rights_;
  bool holds_stubs_;
  AgentId agent_;
  std::vector<std::string> patterns_;
  std::set<Key> own_claims_;  // used by the stream without patterns
  Revision through_;
  Key after_;  // these two: see SubscriptionPoll
  Revision base_;
  bool first_ = true;
  bool snapshot_;
  bool deltas_ = true;
  std::map<Key, RecordPtr> durable_;
  std::map<Key, RecordPtr> ephemeral_;
  std::deque<Change> batch_;
  std::size_t batch_bytes_ = 0;
  bool batch_sorted_ = false;
  std::size_t scanned_ = 0;
  Instant next_digest_;
};

}  // namespace waggle::coord
