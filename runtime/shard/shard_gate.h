#pragma once

// Stands between a shard's sockets and its core, and refuses hellos for swarms of other shards.
// While the lease is overdue it drops all replies, so that clients look for another owner.

#include <atomic>
#include <cstddef>
#include <map>
#include <vector>

#include "io/host.h"
#include "io/poll_source.h"
#include "runtime/shard/shard_binding.h"

namespace waggle {

class ShardGate final : public Transport, public PollSource {
 public:
  // Borrows both.
  ShardGate(Transport& sockets, const ShardBinding& shard) : sockets_(sockets), shard_(shard) {}

  // Stops all input, so that a busy shard can finish its last commit. Thread-safe.
  void close() { closed_ = true; }

  void receive(std::vector<Event>& events, std::size_t max) override;
  [[nodiscard]] bool take_in() override { return sockets_.take_in(); }
  void send(const Send& send) override;

  void attach(FdWatch*) override {}
  void spoke(int) override {}
  [[nodiscard]] bool has_work() override { return false; }
  [[nodiscard]] Instant next_retry() const override;

 private:
  // Returns true if the event was refused or is being held.
  [[nodiscard]] bool intercept(const Event& event);

  Transport& sockets_;
  const ShardBinding& shard_;
  std::map<PeerId, Received> held_;  // hellos that wait for their swarm's placement
  std::atomic<bool> closed_ = false;
  bool lapsed_ = false;  // cached, to keep the check off the path of each reply
};

}  // namespace waggle
