#pragma once

// What a node knows about where swarms are served. No method waits for the database: a background
// thread looks up placements, and the node supplies the views. Thread-safe.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <thread>

#include "base/ids.h"
#include "base/mutex.h"
#include "cluster/postgres/connection.h"
#include "cluster/view.h"

namespace waggle::cluster {

class Directory {
 public:
  using Moment = std::chrono::steady_clock::time_point;
  using OnError = std::function<void(const std::string&)>;

  // A view older than `max_age` means that the database is unavailable. `on_error` may be empty.
  Directory(const DatabaseAddress& database, Millis max_age, OnError on_error);

  void update(Result<ClusterView> view);
  // The last view that could be read; never null.
  [[nodiscard]] std::shared_ptr<const ClusterView> view() const;
  [[nodiscard]] Status check_database() const;
  // Also fails if the lookups have no connection, as when a pooler has none left.
  [[nodiscard]] Status check_lookups() const;

  // Where to send a client; the answer may be out of date. Starts a lookup if necessary, and
  // returns nothing if that takes longer than `wait`.
  [[nodiscard]] std::optional<Result<Placement>> route(const SwarmId& swarm, Millis wait = {});
  // The result of a lookup that began after `moment`. Returns nothing until there is one.
  [[nodiscard]] std::optional<Result<Placement>> verify(const SwarmId& swarm, Moment moment);
  // For callers that are not authenticated; see Catalog::peek(). These lookups take turns with
  // those of clients. Returns nothing if it fails, takes longer than `wait`, or too many are
  // waiting.
  [[nodiscard]] std::optional<std::int64_t> peek(const SwarmId& swarm, Millis wait);
  // The shard's row if it is being served, or else the reason why not.
  [[nodiscard]] Result<ShardRow> find_owner(std::int64_t shard) const;

 private:
  struct Lookup {
    Result<Placement> result;
    Moment began;
    Moment ended;
  };
  struct Peek {
    SwarmId swarm;
    Moment deadline;
    std::promise<std::optional<std::int64_t>> shard;
  };

  void request(const SwarmId& swarm) WAGGLE_REQUIRES(mutex_);
  void look_up(const SwarmId& swarm);
  void answer_next_peek();
  void keep_connected();
  void look_up_placements(const std::stop_token& stop);

  Connection database_;
  const Millis max_age_;
  const OnError on_error_;
  std::string last_error_;  // logged only once in a row

  mutable Mutex mutex_;
  std::condition_variable_any changed_;
  std::shared_ptr<const ClusterView> view_ WAGGLE_GUARDED_BY(mutex_) =
      std::make_shared<ClusterView>();
  Instant viewed_at_ WAGGLE_GUARDED_BY(mutex_);
  Status last_read_ WAGGLE_GUARDED_BY(mutex_);
  Status connected_ WAGGLE_GUARDED_BY(mutex_);
  std::map<SwarmId, Lookup> lookups_ WAGGLE_GUARDED_BY(mutex_);
  Moment outdated_before_ WAGGLE_GUARDED_BY(mutex_);    // lookups that began earlier are repeated
  std::set<SwarmId> wanted_ WAGGLE_GUARDED_BY(mutex_);  // until their lookups end
  std::deque<Peek> peeks_ WAGGLE_GUARDED_BY(mutex_);

  std::jthread thread_;
};

}  // namespace waggle::cluster
