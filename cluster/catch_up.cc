#include "cluster/catch_up.h"

#include <algorithm>

#include <fmt/format.h>

namespace waggle::cluster {
namespace {

// An imported shard starts at this generation without a rollback.
constexpr std::int64_t kImportGeneration = 1;

Status replay(ShardLog& log, std::int64_t through, ShardCopy& copy) {
  return log.read_entries(
      copy.position().seq, through,
      [&](std::int64_t term, std::string_view body) { return copy.apply(term, body); });
}

Status advance_copy(ShardLog& log, const ShardRow& row, std::int64_t through, ShardCopy& copy,
                    const ResetCopy& reset) {
  const ShardPosition at = copy.position();
  if (at.seq > row.seq || at.generation > row.generation ||
      (at.seq == row.seq && at.hash != row.hash))
    return failed(Code::kStale,
                  fmt::format("a node has entry {}, which is not in the log", at.seq));
  if (at.seq >= row.checkpoint.seq) return replay(log, through, copy);
  if (at.seq > 0 && at.seq >= row.floor) {
    Status replayed = replay(log, through, copy);
    // The checkpoint also bridges a damaged or missing entry.
    const Code code = replayed ? Code::kCommitted : replayed.error().code;
    const bool gap = code == Code::kCorrupt || code == Code::kNotFound;
    if (!gap || copy.position().seq >= row.checkpoint.seq) return replayed;
  }
  // Without the log, a copy from before a rollback cannot be compared with it.
  if (at.seq > 0 && row.generation > std::max(copy.position().generation, kImportGeneration))
    if (Status kept = reset(copy); !kept) return kept;
  const std::int64_t id = row.checkpoint.id;
  const Status restored =
      copy.restore(id, [&](std::int64_t part) { return log.read_part(id, part); });
  return restored ? replay(log, through, copy) : restored;
}

}  // namespace

Status catch_up(ShardLog& log, const ShardRow& row, std::int64_t through, ShardCopy& copy,
                const ResetCopy& reset) {
  Status advanced = advance_copy(log, row, through, copy, reset);
  if (advanced || advanced.error().code != Code::kStale) return advanced;
  if (copy.position().generation < row.generation) {
    const Status cleared = reset(copy);
    return cleared ? advance_copy(log, row, through, copy, reset) : cleared;
  }
  const std::string loss = fmt::format(
      "the database lost acknowledged writes ({}); recover it, or restart one node with "
      "--accept-rollback to continue in a new epoch",
      advanced.error().text);
  // A replaced primary shows an old log too, but it cannot confirm this write.
  if (Status reported = log.report_loss(row.generation, loss); !reported) return reported;
  return failed(Code::kStale, loss);
}

}  // namespace waggle::cluster
