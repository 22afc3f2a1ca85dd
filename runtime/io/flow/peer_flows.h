#pragma once

// The coordinator's queues and flow control for all of its remote peers, within bounds for all of
// them together. A peer has an entry while it uses flow control or its socket is full.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "runtime/io/flow/flow.h"

namespace waggle {

class PeerFlows {
 public:
  struct Limits {
    std::size_t peer_bytes = 0;
    std::size_t all_bytes = 0;  // queued, and as much again for parts that have arrived
  };
  struct Hooks {
    // 0, EAGAIN or EHOSTUNREACH.
    std::function<int(const PeerId&, const Frame&)> write;
    std::function<void(const PeerId&)> on_disconnected;
    std::function<void(const PeerId&)> on_overflow;  // its queue has been dropped
  };
  struct Counters {
    std::uint64_t queued = 0;        // frames that had to wait for a slow peer
    std::uint64_t dropped = 0;       // frames that nobody gets: peer lost, no channel, too large
    std::uint64_t peers_queued = 0;  // now
    std::uint64_t bytes_queued = 0;  // now
  };
  struct Arrival {
    std::optional<std::string> message;
    bool report_alive = false;  // at most once a second
  };

  // Borrows the counters.
  PeerFlows(Limits limits, Hooks hooks, Counters& counters)
      : limits_(limits), hooks_(std::move(hooks)), counters_(counters) {}

  void send(const PeerId& peer, Outgoing message, Instant now);
  [[nodiscard]] Arrival receive(const PeerId& peer, const FlowFrame& frame, Instant now);
  // Null unless the peer uses flow control.
  [[nodiscard]] const FlowSender* sender_of(const PeerId& peer) const;
  // Drops what is queued. The parts that have arrived stay, because the peer may return.
  void close(const PeerId& peer);
  void forget(const PeerId& peer);

  // Call it at next_retry().
  void retry(Instant now);
  [[nodiscard]] Instant next_retry() const { return next_retry_; }

 private:
  struct Entry {
    Flow flow;
    std::uint64_t id = 0;  // of the agent's kOpen
    Instant used;
    Instant report_at;
    std::size_t queued_bytes = 0;  // as counted in the totals
    std::size_t received_bytes = 0;
  };

  void open(const PeerId& peer, Entry& entry, const FlowFrame& frame);
  void flush(const PeerId& peer, Entry& entry, Instant now);
  void recount(Entry& entry);
  void enforce_limits(Instant now);

  const Limits limits_;
  const Hooks hooks_;
  std::unordered_map<PeerId, Entry> entries_;
  std::unordered_map<std::uint64_t, PeerId> by_id_;
  std::unordered_set<PeerId> busy_;  // their senders need another flush
  std::size_t received_bytes_ = 0;
  Instant next_retry_ = Instant::never();
  Instant next_sweep_;
  Counters& counters_;
};

}  // namespace waggle
