#pragma once

// Stands between a shard's sockets and its core. A swarm that does not exist here may have been
// created on another shard at any time, so each request for it waits until the database has
// confirmed that the name still leads here. Otherwise the client is sent back to the nodes.
// While the lease is overdue it drops all replies, so that clients look for another owner.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <list>
#include <vector>

#include "runtime/io/host.h"
#include "runtime/io/polling/poll_source.h"
#include "runtime/shard/shard_binding.h"

namespace waggle {

class Coordinator;

class ShardGate final : public Transport, public PollSource {
 public:
  // Borrows all three.
  ShardGate(Transport& sockets, const ShardBinding& shard, const Coordinator& core)
      : sockets_(sockets), shard_(shard), core_(core) {}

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
  struct HeldRequest {
    Received received;
    SwarmId swarm;
    std::chrono::steady_clock::time_point arrived;
  };

  // Returns true if the event was refused or is being held.
  [[nodiscard]] bool intercept(const Event& event);
  [[nodiscard]] const SwarmId* swarm_of(const Received& received) const;
  void hold(const Received& received, const SwarmId& swarm);
  void release_held(std::vector<Event>& events, std::size_t max);
  void refuse(const Received& received, const Error& error);

  Transport& sockets_;
  const ShardBinding& shard_;
  const Coordinator& core_;
  std::list<HeldRequest> held_;  // in order of arrival
  std::atomic<bool> closed_ = false;
  bool lapsed_ = false;  // cached, to keep the check off the path of each reply
};

}  // namespace waggle
