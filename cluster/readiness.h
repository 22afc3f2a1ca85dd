#pragma once

// Decides whether this node should serve a shard whose log it follows, and if not, why. The reason
// is reported as the replica's problem, so the other nodes keep the shard away. Thread-safe.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "cluster/view.h"
#include "runtime/server/memory_budget.h"

namespace waggle::cluster {

class Readiness {
 public:
  // How much memory a takeover may use.
  enum class Allowance : std::uint8_t {
    kBudget,
    kLimit,  // the process's limit, and any amount for the node's only shard
    kAny,
  };

  Readiness(std::string self, std::function<MemoryUse()> measure)
      : self_(std::move(self)), measure_(std::move(measure)) {}

  // An empty text means that the node lacks none.
  void set_lacking_guards(std::string text);
  void set_size(std::int64_t shard, std::uint64_t bytes);
  // Replaces the state sizes that this node's owners report with their shares of its memory.
  void apportion_memory(ReplicaStates& replicas);
  [[nodiscard]] std::pair<Obstacle, std::string> find_obstacle(const ClusterView& view,
                                                               const ShardRow& shard);
  // Sets memory aside for loading the shard. Returns false if there is too little.
  [[nodiscard]] bool reserve(std::int64_t shard, Allowance allowance);
  // Ends the reservation: the shard is loaded (kOwner), or no longer in memory (kStandby).
  void settle(std::int64_t shard, ShardRole role);

 private:
  struct Shard {
    std::uint64_t bytes = 0;
    ShardRole role = ShardRole::kStandby;
  };

  [[nodiscard]] bool has_role(ShardRole role) const WAGGLE_REQUIRES(mutex_);
  void refresh_memory() WAGGLE_REQUIRES(mutex_);
  [[nodiscard]] std::uint64_t memory_with(const ClusterView& view, const ShardRow& shard)
      WAGGLE_REQUIRES(mutex_);

  const std::string self_;
  const std::function<MemoryUse()> measure_;
  Mutex mutex_;
  std::map<std::int64_t, Shard> shards_ WAGGLE_GUARDED_BY(mutex_);
  MemoryUse memory_ WAGGLE_GUARDED_BY(mutex_);  // `used` includes the reservations
  std::string lacking_guards_ WAGGLE_GUARDED_BY(mutex_);
  Instant next_measurement_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::cluster
