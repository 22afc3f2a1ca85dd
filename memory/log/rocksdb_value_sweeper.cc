#include "memory/log/rocksdb_value_sweeper.h"

#include <algorithm>
#include <utility>

#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"

namespace waggle::oplog {
namespace {

constexpr std::size_t kChunksPerStep = 4'096;

}  // namespace

void ValueSweeper::note_release(const SwarmId& swarm, Revision revision) {
  const std::string first = store_keys::releases_from(swarm, revision).begin;
  std::string& next = next_row_.try_emplace(swarm, first).first->second;
  next = std::min(next, first);
}

bool ValueSweeper::is_due(const SwarmId& swarm, Revision below) const {
  const auto next = next_row_.find(swarm);
  return next != next_row_.end() && next->second < store_keys::releases_from(swarm, below).begin;
}

// A row that cannot be read stays, and the doctor reports it.
std::uint64_t ValueSweeper::step(const SwarmId& swarm, Revision below, rocksdb::WriteBatch& batch) {
  if (!is_due(swarm, below)) return 0;
  const store_keys::Range later = store_keys::releases_from(swarm, below);
  rocksdb::ColumnFamilyHandle* const family = database_.family(kDetachedFamily);
  std::uint64_t bytes = 0;
  std::size_t chunks = 0;
  const auto visit = [&](std::string_view row, std::string_view value) -> Status {
    if (row >= later.begin || chunks >= kChunksPerStep) {
      next_row_[swarm] = row;
      return failed(Code::kCommitted, {});  // only ends the scan
    }
    const Result<ReleaseRow> release = stored_rows::release(row, value);
    if (!release) return {};
    const ReleasedValue& released = release->values.front();
    for (std::uint32_t index = 0; index < released.chunks(); ++index, ++chunks)
      (void)batch.Delete(family, store_keys::chunk({swarm, released.key, released.id, index}));
    (void)batch.Delete(family, row);
    bytes += released.size;
    return {};
  };
  const std::string first = std::move(next_row_.extract(swarm).mapped());
  const Status read = database_.scan(kDetachedFamily, first, later.end, visit);
  const bool stopped = !read && read.error().code != Code::kCommitted;
  if (stopped) next_row_[swarm] = later.begin;  // the next start tries these rows again
  database_.failures().report("deleting unused detached values", stopped ? read : Status());
  return bytes;
}

}  // namespace waggle::oplog
