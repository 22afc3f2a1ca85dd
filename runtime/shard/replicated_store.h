#pragma once

// The store of a shard's owner. Every successful commit, even of an empty batch, proves that this
// node owned the shard at some moment during the call. Commits may block for a long time.
//
// It also keeps the cluster's placements in step with the stored swarms. A name is taken before the
// swarm's first commit and freed after its last, so no swarm is ever stored by two shards.

#include <atomic>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "protocol/messages/queries.h"
#include "runtime/shard/shard_binding.h"

namespace waggle {

class ReplicatedStore final : public CommitStore {
 public:
  // Borrows the binding.
  explicit ReplicatedStore(const ShardBinding& shard) : shard_(shard), store_(*shard.store) {}

  // Makes the next empty commit run RocksdbStore::maintain(). Thread-safe.
  void schedule_maintenance(std::int64_t wall_millis) { maintain_at_ = wall_millis; }

  [[nodiscard]] CommitResult commit(const Batch& batch) override;
  [[nodiscard]] std::string failure() const override {
    return ownership_ ? store_.failure() : ownership_.error().text;
  }

  [[nodiscard]] Level level() const override { return Level::kDurable; }
  [[nodiscard]] Result<CoordinatorState> load_coordinator(const RecordReceiver& receive) override;
  [[nodiscard]] Result<AgentState> load_agent(const ReplicaReceiver& receive) override {
    return store_.load_agent(receive);
  }
  [[nodiscard]] Result<std::vector<ReceiptRow>> receipts(const ReceiptScan& scan) override {
    return store_.receipts(scan);
  }
  [[nodiscard]] Status read_history(const HistoryRead& read, QueryResult& result) override {
    return store_.read_history(read, result);
  }
  [[nodiscard]] Result<std::string> read_chunk(const ValuePlace& place) override {
    return store_.read_chunk(place);
  }

 private:
  [[nodiscard]] CommitResult commit_rows(const Batch& batch);
  [[nodiscard]] CommitResult result_of(Status ownership);

  const ShardBinding& shard_;
  RocksdbStore& store_;
  Status ownership_;
  std::set<SwarmId> swarms_;  // stored and not deleted
  std::atomic<std::int64_t> maintain_at_ = 0;
};

}  // namespace waggle
