#pragma once

// The statements on one shard's row, log and checkpoints. Each write of an owner checks its fence
// and rewrites the shard's row in the same statement, so it waits for a replica even when it is
// repeated. A write whose condition no longer holds fails with kDenied.

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "cluster/postgres/connection.h"
#include "cluster/view.h"

namespace waggle::cluster {

struct Fence {
  std::int64_t term = 0;
  std::int64_t owner = 0;
};

// Decodes one row of the table waggle.shard.
[[nodiscard]] ShardRow shard_row(const SqlRows& rows, int row);
[[nodiscard]] Result<std::vector<ShardRow>> read_shards(Connection& database);

class ShardLog {
 public:
  // Borrows the connection.
  ShardLog(Connection& database, std::int64_t shard) : database_(database), shard_(shard) {}

  [[nodiscard]] Result<ShardRow> read_row();
  using VisitEntry = std::function<Status(std::int64_t term, std::string_view body)>;
  // Visits the entries in (after, through] in order. A missing one is kNotFound.
  [[nodiscard]] Status read_entries(std::int64_t after, std::int64_t through,
                                    const VisitEntry& visit);

  // Starts a new term if the row is still as `seen`. Success confirms the whole log.
  [[nodiscard]] Result<ShardRow> take_over(const ShardRow& seen, std::int64_t owner,
                                           std::string_view node, Millis lease);
  [[nodiscard]] Status announce(Fence fence, std::string_view address);
  // Also fails if the log no longer reaches `confirmed`.
  [[nodiscard]] Status renew(Fence fence, std::int64_t confirmed);
  // May be repeated with the same arguments. All earlier entries must be confirmed.
  [[nodiscard]] Status append(Fence fence, std::int64_t seq, std::string_view body);
  // Makes these the shard's live swarms, if the log still ends at `seq`. Returns how many of them
  // belong to other shards.
  [[nodiscard]] Result<std::int64_t> record_swarms(Fence fence, std::int64_t seq,
                                                   const std::set<SwarmId>& swarms);
  // With an empty `successor`, any node may take the shard at once.
  [[nodiscard]] Status release(Fence fence, std::string_view successor);
  // Deposes the owner and blocks takeovers, unless the rollback has been accepted since.
  [[nodiscard]] Status report_loss(std::int64_t generation, std::string_view evidence);

  [[nodiscard]] Result<std::int64_t> new_checkpoint_id();
  // Verifies the part by reading it back.
  [[nodiscard]] Status write_part(std::int64_t checkpoint, std::int64_t part,
                                  std::string_view body);
  [[nodiscard]] Result<std::string> read_part(std::int64_t checkpoint, std::int64_t part);
  [[nodiscard]] Status publish_checkpoint(Fence fence, const CheckpointInfo& checkpoint);
  // Raises the floor. Once that is confirmed, deletes the entries up to it and all earlier
  // checkpoints but the published one.
  [[nodiscard]] Status trim(Fence fence, std::int64_t floor);
  // The floor that leaves at most `bytes` of the entries up to `through`. It reads a bounded number
  // of entries, and returns 0 if those are smaller.
  [[nodiscard]] Result<std::int64_t> floor_keeping(std::int64_t bytes, std::int64_t through);
  // Makes the space of trimmed rows reusable, in all shards. It blocks no commit.
  [[nodiscard]] Status vacuum();

 private:
  [[nodiscard]] Result<SqlRows> update(std::string_view sql,
                                       std::initializer_list<SqlValue> values);
  [[nodiscard]] Status write(std::string_view sql, std::initializer_list<SqlValue> values);
  [[nodiscard]] Status delete_in_slices(std::string_view sql,
                                        std::initializer_list<SqlValue> values);

  Connection& database_;
  std::int64_t shard_;
};

}  // namespace waggle::cluster
