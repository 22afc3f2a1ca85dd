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
  std::string& next = queues_[swarm].next_row;
  if (next.empty() || first < next) next = first;
}

void ValueSweeper::note_discarded(const SwarmId& swarm, Revision through) {
  queues_[swarm].discarded_through = through;
  note_release(swarm, {});  // makes a step due for the postponed rows
}

void ValueSweeper::note_fetch(const ValuePlace& chunk) {
  const MutexLock lock(mutex_);
  fetches_.note(chunk);
}

void ValueSweeper::expire_fetches(Instant now) {
  const MutexLock lock(mutex_);
  fetches_.expire(now);
}

bool ValueSweeper::was_fetched(const ValuePlace& first_chunk) {
  const MutexLock lock(mutex_);
  return fetches_.contains(first_chunk);
}

bool ValueSweeper::is_due(const SwarmId& swarm, Revision below) const {
  const auto queue = queues_.find(swarm);
  return queue != queues_.end() && !queue->second.next_row.empty() &&
         queue->second.next_row < store_keys::releases_from(swarm, below).begin;
}

std::uint64_t ValueSweeper::step(const SwarmId& swarm, Revision below, rocksdb::WriteBatch& batch) {
  Queue& queue = queues_[swarm];
  if (is_due(swarm, below)) take_due(swarm, queue, below);
  std::uint64_t bytes = 0;
  std::erase_if(queue.postponed, [&](const auto& item) {
    const auto& [row, release] = item;
    const ReleasedValue& value = release.values.front();
    const bool may_wait = release.revision > queue.discarded_through;
    if (may_wait && was_fetched({swarm, value.key, value.id})) return false;
    rocksdb::ColumnFamilyHandle* const family = database_.family(kDetachedFamily);
    for (std::uint32_t index = 0; index < value.chunks(); ++index)
      (void)batch.Delete(family, store_keys::chunk({swarm, value.key, value.id, index}));
    (void)batch.Delete(family, row);
    bytes += value.size;
    return true;
  });
  return bytes;
}

// A row that cannot be read stays, and the doctor reports it.
void ValueSweeper::take_due(const SwarmId& swarm, Queue& queue, Revision below) {
  const store_keys::Range later = store_keys::releases_from(swarm, below);
  std::size_t chunks = 0;
  const auto visit = [&](std::string_view row, std::string_view value) -> Status {
    if (row >= later.begin || chunks >= kChunksPerStep) {
      queue.next_row = row;
      return failed(Code::kCommitted, {});  // only ends the scan
    }
    const Result<ReleaseRow> release = stored_rows::release(row, value);
    if (!release || !queue.postponed.emplace(row, *release).second) return {};
    chunks += release->values.front().chunks();
    return {};
  };
  const std::string first = std::exchange(queue.next_row, {});
  const Status read = database_.scan(kDetachedFamily, first, later.end, visit);
  const bool stopped = !read && read.error().code != Code::kCommitted;
  if (stopped) queue.next_row = later.begin;  // the next start tries these rows again
  database_.failures().report("deleting unused detached values", stopped ? read : Status());
}

}  // namespace waggle::oplog
