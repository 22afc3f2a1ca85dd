#pragma once

// An owned shard's part in moving a swarm; see docs/operate/cluster-move.md.
//
//   copying  The target copies the rows from this node's copy of the source. Both shards serve.
//   ready    The source stops serving, and records where its log ends.
//   paused   The target stops serving and copies what has changed. One transaction then appends an
//            entry to each log and changes the placement.
//   done     Both start a new term, and load the shard as after any takeover.
//
// That transaction succeeds only if the source is still in the term and at the entry at which it
// paused. So the source can resume at any time by starting a new term, and a crash needs no repair.

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string_view>
#include <thread>

#include "base/mutex.h"
#include "cluster/lease.h"
#include "cluster/node_context.h"
#include "memory/replicated/swarm_transfer.h"

namespace waggle::cluster {

class SwarmMover {
 public:
  // Borrows the context, the lease and the copy. Watches for moves on its own thread until the
  // lease ends, and the destructor waits for that. `stop_serving` is called at most once.
  SwarmMover(const NodeContext& node, std::int64_t shard, Lease& lease, ShardCopy& copy,
             std::function<void()> stop_serving);

  // True once `stop_serving` has returned.
  [[nodiscard]] bool has_stopped_serving() const;
  // Call after that, when the coordinator is gone. Returns once the shard may start its next term.
  void finish(Connection& database, const std::stop_token& stop);

 private:
  enum class LastStep : std::uint8_t { kNone, kPause, kCommit, kFail };

  void run();
  [[nodiscard]] bool needs_action(const MoveRow& move) const;
  void stop_serving();
  void receive(Connection& database);
  [[nodiscard]] RecordSink sink_for(ShardLog& log);
  [[nodiscard]] Status copy_in_advance(Connection& database);
  [[nodiscard]] Status copy_rest(Connection& database);
  [[nodiscard]] Result<RowPage> read_source(std::string_view family, const RowRange& range);
  [[nodiscard]] Status pause(Connection& database);
  [[nodiscard]] Status commit(Connection& database);
  void fail(Connection& database, const Error& error);
  // Polls until `is_met` returns true. Fails if the move or the lease ends first, and with
  // `complaint` if it takes too long.
  [[nodiscard]] Status await(const std::function<bool(const ClusterView&)>& is_met,
                             std::string_view complaint) const;

  const NodeContext& node_;
  const std::int64_t shard_;
  Lease& lease_;
  ShardCopy& copy_;
  const std::function<void()> stop_serving_;

  // These belong to the thread until finish() has joined it.
  MoveRow move_;
  std::optional<SwarmTransfer> transfer_;
  std::int64_t source_seq_ = 0;  // that this node's copy of the source must have reached
  LastStep last_step_ = LastStep::kNone;
  Status received_;

  mutable Mutex mutex_;
  bool stopped_ WAGGLE_GUARDED_BY(mutex_) = false;

  std::jthread thread_;
};

}  // namespace waggle::cluster
