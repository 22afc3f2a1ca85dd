#pragma once

// What a node knows about where swarms are served. No method waits for the database: a background
// thread looks up placements, which never change, and the node supplies the views. Thread-safe.

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <thread>

#include "base/ids.h"
#include "cluster/postgres/connection.h"
#include "cluster/view.h"

namespace waggle::cluster {

class Directory {
 public:
  // A view older than `max_age` means that the database is unavailable.
  Directory(const DatabaseAddress& database, Millis max_age);

  void update(Result<ClusterView> view);
  // The last view that could be read; never null.
  [[nodiscard]] std::shared_ptr<const ClusterView> view() const;
  [[nodiscard]] Status check_database() const;

  // Starts a lookup if necessary, and returns nothing if that takes longer than `wait`.
  [[nodiscard]] std::optional<std::int64_t> shard_of(const SwarmId& swarm, Millis wait = {});
  // Records a placement that is known to be confirmed.
  void remember(const SwarmId& swarm, std::int64_t shard);
  // The shard's row if it is being served, or else the reason why not.
  [[nodiscard]] Result<ShardRow> find_owner(std::int64_t shard) const;

 private:
  void look_up_placements(const std::stop_token& stop);

  Connection database_;
  const Millis max_age_;

  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::shared_ptr<const ClusterView> view_ = std::make_shared<ClusterView>();
  Instant viewed_at_;
  Status last_read_;
  std::map<SwarmId, std::int64_t> placements_;
  std::set<SwarmId> wanted_;

  std::jthread thread_;
};

}  // namespace waggle::cluster
