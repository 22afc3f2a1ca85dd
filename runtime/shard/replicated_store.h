#pragma once

// The store of a shard's owner. Every successful commit, even of an empty batch, proves that this
// node owned the shard at some moment during the call. Commits may block for a long time.

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "runtime/shard/shard_binding.h"

namespace waggle {

class ReplicatedStore final : public CommitStore {
 public:
  // Borrows the binding.
  explicit ReplicatedStore(const ShardBinding& shard) : shard_(shard), store_(*shard.store) {}

  // Makes the next empty commit run RocksdbStore::maintain(). Thread-safe.
  void schedule_maintenance(std::int64_t wall_millis) { maintain_at_ = wall_millis; }

  [[nodiscard]] CommitResult commit(const Batch& batch) override {
    if (!batch.empty()) return store_.commit(batch);
    const std::int64_t wall_millis = maintain_at_.exchange(0);
    if (wall_millis != 0 && !store_.maintain(wall_millis)) return CommitResult::kUnknown;
    ownership_ = shard_.confirm_ownership();
    if (ownership_) return CommitResult::kDone;
    return ownership_.error().code == Code::kDenied ? CommitResult::kFenced
                                                    : CommitResult::kUnknown;
  }
  [[nodiscard]] std::string failure() const override {
    return ownership_ ? store_.failure() : ownership_.error().text;
  }

  [[nodiscard]] Level level() const override { return Level::kDurable; }
  [[nodiscard]] Result<CoordinatorState> load_coordinator() override {
    return store_.load_coordinator();
  }
  [[nodiscard]] Result<AgentState> load_agent() override { return store_.load_agent(); }
  [[nodiscard]] Result<std::vector<ReceiptRow>> receipts(const ReceiptScan& scan) override {
    return store_.receipts(scan);
  }
  [[nodiscard]] Status read_history(const HistoryRead& read, QueryResult& result) override {
    return store_.read_history(read, result);
  }

 private:
  const ShardBinding& shard_;
  RocksdbStore& store_;
  Status ownership_;
  std::atomic<std::int64_t> maintain_at_ = 0;
};

}  // namespace waggle
