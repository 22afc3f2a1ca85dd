#include "memory/log/rocksdb_receipt_sweeper.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "memory/rows/store_keys.h"

namespace waggle::oplog {
namespace {

constexpr std::string_view kReceiptFamily = "receipts";
constexpr std::size_t kSweepStepBytes = std::size_t{4} << 20;
// A seek or a lookup costs about as much as reading this many rows in order.
constexpr std::size_t kRowsPerLookup = 3;

// Takes the settled receipts of one key, oldest first, and deletes those of its earlier lives.
void delete_expired_receipts(RocksdbDatabase& database, const SwarmId& swarm,
                             std::vector<ReceiptPlace> places, rocksdb::WriteBatch& batch) {
  if (places.empty()) return;
  const Result<RecordPtr> record =
      SwarmLog(database, swarm).checkpointed(store_keys::state(swarm, places.front().key));
  if (!record) return;
  // The record's own chain stays, back to number 0. A record that counts no receipts can still have
  // those of its amendments, which are not logged.
  for (bool in_chain = *record != nullptr; in_chain && !places.empty(); places.pop_back()) {
    if ((*record)->receipts == 0 && places.back().at < (*record)->version) break;
    in_chain = places.back().index != 0;
  }
  for (const ReceiptPlace& place : places)
    (void)batch.Delete(database.family(kReceiptFamily), store_keys::receipt(swarm, place));
}

}  // namespace

bool ReceiptSweeper::Budget::spent() const {
  return rows_read >= rows || bytes_read >= kSweepStepBytes;
}

void ReceiptSweeper::schedule(const SwarmId& swarm) {
  if (queued_.insert(swarm).second) queue_.push_back(swarm);
}

std::size_t ReceiptSweeper::step(std::size_t rows, const SettledBelow& settled,
                                 rocksdb::WriteBatch& batch) {
  Budget budget{rows};
  while (!idle() && !budget.spent()) {
    if (next_row_.empty()) {
      swarm_ = std::move(queue_.front());
      queue_.pop_front();
      queued_.erase(swarm_);
      next_row_ = store_keys::receipts_of(swarm_).begin;
    }
    continue_pass(settled(swarm_), budget, batch);
  }
  return budget.rows_read;
}

// A row that cannot be read ends the pass. Queries and the doctor report it.
void ReceiptSweeper::continue_pass(Revision settled, Budget& budget, rocksdb::WriteBatch& batch) {
  Key key;
  std::vector<ReceiptPlace> places;
  const auto visit = [&](std::string_view row, std::string_view value) -> Status {
    std::optional<store_keys::ReceiptAt> at = store_keys::read_receipt(row);
    if (!at) return {};
    if (at->place.key != key) {
      delete_expired_receipts(database_, swarm_, std::exchange(places, {}), batch);
      if (!key.empty() && budget.spent()) {
        next_row_ = row;
        return failed(Code::kCommitted, {});  // only ends the scan
      }
      key = at->place.key;
      budget.rows_read += kRowsPerLookup;
    }
    ++budget.rows_read;
    budget.bytes_read += value.size();
    if (at->place.at < settled) places.push_back(std::move(at->place));
    return {};
  };
  budget.rows_read += kRowsPerLookup;
  const std::string first = std::exchange(next_row_, {});
  if (database_.scan(kReceiptFamily, first, store_keys::receipts_of(swarm_).end, visit))
    delete_expired_receipts(database_, swarm_, std::move(places), batch);
}

}  // namespace waggle::oplog
