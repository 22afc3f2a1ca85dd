#include "cluster/checkpointer.h"

#include <algorithm>
#include <utility>

#include "cluster/sleep.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kCheckpointPoll{250};
constexpr Millis kCheckpointRetry{5'000};
// Lets standbys read past a purge, so that trimming does not force them to rebuild.
constexpr Millis kPurgeGrace{2'000};
// A standby that is further behind a new checkpoint rebuilds its copy from it.
constexpr std::int64_t kMinLogTailBytes = std::int64_t{64} << 20;
constexpr std::int64_t kMinVacuumBytes = std::int64_t{4} << 20;

}  // namespace

Checkpointer::Checkpointer(const DatabaseAddress& database, const ShardRow& row,
                           std::int64_t min_log_bytes, Lease& lease, ShardCopy& copy)
    : database_(database),
      log_(database_, row.id),
      min_log_bytes_(min_log_bytes),
      lease_(lease),
      copy_(copy),
      published_(row.checkpoint),
      thread_([this] { run(); }) {}

void Checkpointer::run() {
  database_.abandon_on(lease_.ended());
  Status done;
  while (sleep_for(done ? kCheckpointPoll : kCheckpointRetry, lease_.ended())) {
    done = step();
    database_.close();  // checkpoints are rare, and a pooler has few connections
    lease_.failures().report("trimming the shard's log", done);
    if (!done && done.error().code == Code::kCorrupt) lease_.end(done.error());
  }
}

Status Checkpointer::step() {
  const ShardPosition at = copy_.position();
  const bool outgrown = at.bytes - published_.offset > std::max(min_log_bytes_, published_.size);
  const bool purging = at.last_purge > published_.seq && purges_.is_due(monotonic_now());
  if (outgrown || purging)
    if (Status written = write_checkpoint(); !written) return written;
  if (purging) purges_.on_checkpoint(published_.size, monotonic_now());
  const std::int64_t purged = std::min(at.last_purge, published_.seq);
  if (purged > trimmed_through_ && sleep_for(kPurgeGrace, lease_.ended())) return trim(purged);
  return {};
}

Status Checkpointer::write_checkpoint() {
  // Removes what failed attempts left behind.
  if (Status cleaned = trim(0); !cleaned) return cleaned;
  const Result<std::int64_t> id = log_.new_checkpoint_id();
  if (!id) return std::unexpected(id.error());
  std::int64_t size = 0;
  const std::int64_t offset = copy_.position().bytes;
  const auto at = copy_.dump(*id, [&](std::int64_t part, std::string_view body) {
    const Instant start = monotonic_now();
    size += std::ssize(body);
    Status written = log_.write_part(*id, part, body);
    // Leaves at least half of the database's time to commits, unless the log would outgrow the
    // checkpoint meanwhile.
    if (copy_.position().bytes - offset < size / 4)
      sleep_for(monotonic_now() - start, lease_.ended());
    return written;
  });
  if (!at) return std::unexpected(at.error());
  const CheckpointInfo next{*id, at->seq, at->bytes, size};
  const auto publish = [&](Fence fence) { return log_.publish_checkpoint(fence, next); };
  if (Status confirmed = lease_.confirm(publish); !confirmed) return confirmed;
  const CheckpointInfo previous = std::exchange(published_, next);
  const auto floor = log_.floor_keeping(std::max(min_log_bytes_, kMinLogTailBytes), next.seq);
  if (Status trimmed = trim(std::max(previous.seq, floor.value_or(0))); !trimmed) return trimmed;
  // Autovacuum may come many checkpoints later. It still does the work if this fails.
  if (previous.size + next.offset - previous.offset >= kMinVacuumBytes) (void)log_.vacuum();
  return {};
}

Status Checkpointer::trim(std::int64_t floor) {
  Status trimmed = log_.trim(lease_.fence(), floor);
  if (trimmed) trimmed_through_ = std::max(trimmed_through_, floor);
  return trimmed;
}

}  // namespace waggle::cluster
