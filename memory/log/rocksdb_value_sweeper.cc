#include "memory/log/rocksdb_value_sweeper.h"

#include <algorithm>
#include <utility>

#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"

namespace waggle::oplog {
namespace {

constexpr std::size_t kChunksPerStep = 4'096;

}  // namespace

std::uint64_t ValueSweeper::sum_rows(
    const SwarmId& swarm,
    const std::function<bool(std::string_view, const ReleasedValue&)>& counts) {
  const store_keys::Range all = store_keys::releases_from(swarm, {});
  std::uint64_t bytes = 0;
  (void)database_.scan(kDetachedFamily, all.begin, all.end, [&](auto row, auto value) {
    const Result<ReleaseRow> release = stored_rows::release(row, value);
    if (release && counts(row, release->values.front())) bytes += release->values.front().size;
    return Status();
  });
  return bytes;
}

void ValueSweeper::open(const SwarmId& swarm) {
  note_release(swarm, {}, sum_rows(swarm, [](auto, const auto&) { return true; }));
}

void ValueSweeper::drop_purged(const SwarmId& swarm, Queue& queue, rocksdb::WriteBatch& batch) {
  const auto drop = [&](std::string_view row, const ReleasedValue& value) {
    if (!queue.purged.contains(value.key) || queue.postponed.contains(row)) return false;
    // The key may have been written again since.
    const auto chunk =
        database_.get(kDetachedFamily, store_keys::chunk({swarm, value.key, value.id}));
    if (chunk || chunk.error().code != Code::kNotFound) return false;
    return batch.Delete(database_.family(kDetachedFamily), row).ok();
  };
  shrink(queue, sum_rows(swarm, drop));
  queue.purged.clear();
}

void ValueSweeper::shrink(Queue& queue, std::uint64_t bytes) {
  bytes = std::min(bytes, queue.bytes);
  queue.bytes -= bytes;
  queued_bytes_ -= bytes;
}

bool ValueSweeper::must_shrink(const Queue& queue) const {
  const auto is_larger = [&](const auto& other) { return other.second.bytes > queue.bytes; };
  return is_over_limit() && queue.bytes > 0 && std::ranges::none_of(queues_, is_larger);
}

void ValueSweeper::note_release(const SwarmId& swarm, Revision revision, std::uint64_t bytes) {
  const std::string first = store_keys::releases_from(swarm, revision).begin;
  Queue& queue = queues_[swarm];
  if (queue.next_row.empty() || first < queue.next_row) queue.next_row = first;
  queue.bytes += bytes;
  queued_bytes_ += bytes;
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
  if (!queue.purged.empty())
    drop_purged(swarm, queue, batch);
  else if (is_due(swarm, below) || must_shrink(queue))
    take_due(swarm, queue, below);
  std::uint64_t bytes = 0;
  std::erase_if(queue.postponed, [&](const auto& item) {
    const auto& [row, release] = item;
    const ReleasedValue& value = release.values.front();
    const bool may_wait = may_postpone_ && release.revision > queue.discarded_through;
    if (may_wait && was_fetched({swarm, value.key, value.id})) return false;
    rocksdb::ColumnFamilyHandle* const family = database_.family(kDetachedFamily);
    for (std::uint32_t index = 0; index < value.chunks(); ++index)
      (void)batch.Delete(family, store_keys::chunk({swarm, value.key, value.id, index}));
    (void)batch.Delete(family, row);
    bytes += value.size;
    return true;
  });
  postponed_bytes_ -= bytes;
  deleted_bytes_ += bytes;
  return bytes;
}

// A row that cannot be read stays, and the doctor reports it.
void ValueSweeper::take_due(const SwarmId& swarm, Queue& queue, Revision below) {
  const store_keys::Range later = store_keys::releases_from(swarm, below);
  const bool shrinks = must_shrink(queue);
  std::size_t chunks = 0;
  const auto visit = [&](std::string_view row, std::string_view value) -> Status {
    const bool due = row < later.begin || (shrinks && is_over_limit());
    if (!due || chunks >= kChunksPerStep) {
      queue.next_row = row;
      return failed(Code::kCommitted, {});  // only ends the scan
    }
    const Result<ReleaseRow> release = stored_rows::release(row, value);
    if (!release || !queue.postponed.emplace(row, *release).second) return {};
    const ReleasedValue& released = release->values.front();
    chunks += released.chunks();
    shrink(queue, released.size);
    postponed_bytes_ += released.size;
    return {};
  };
  const std::string first = std::exchange(queue.next_row, {});
  const Status read = database_.scan(kDetachedFamily, first, later.end, visit);
  const bool stopped = !read && read.error().code != Code::kCommitted;
  if (stopped) queue.next_row = later.begin;        // the next start tries these rows again
  if (read || stopped) shrink(queue, queue.bytes);  // no more rows are known to be readable
  database_.failures().report("deleting unused detached values", stopped ? read : Status());
}

}  // namespace waggle::oplog
