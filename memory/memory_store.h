#pragma once

// A store that lives as long as its process: for examples, tests and swarms that may be lost. Its
// level is kMemory, and every answer to a write says so.

#include <string>
#include <utility>
#include <vector>

#include "memory/commit_store.h"
#include "memory/rows/row_table.h"

namespace waggle {

class MemoryStore final : public CommitStore {
 public:
  MemoryStore() = default;
  // Goes on from what another store held.
  explicit MemoryStore(RowTable table) : table_(std::move(table)) {}

  [[nodiscard]] Result<CoordinatorState> load_coordinator(
      const RecordReceiver& receive = nullptr) override;
  [[nodiscard]] Result<AgentState> load_agent(const ReplicaReceiver& receive = nullptr) override;
  [[nodiscard]] CommitResult commit(const Batch& batch) override;
  [[nodiscard]] std::string failure() const override { return {}; }
  [[nodiscard]] Level level() const override { return Level::kMemory; }
  [[nodiscard]] Result<std::vector<ReceiptRow>> receipts(const ReceiptScan& scan) override;
  [[nodiscard]] Result<std::string> read_chunk(const ValuePlace& place) override {
    Result<std::string> bytes = table_.read_chunk(place);
    if (bytes) table_.note_fetch(place);
    return bytes;
  }
  void expire_fetches(Instant now, std::uint64_t kept_bytes) {
    table_.expire_fetches(now, kept_bytes);
  }

  [[nodiscard]] const RowTable& table() const { return table_; }

 private:
  RowTable table_;
};

}  // namespace waggle
