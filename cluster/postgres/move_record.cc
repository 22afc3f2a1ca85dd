#include "cluster/postgres/move_record.h"

#include <algorithm>
#include <iterator>

#include "base/limits.h"
#include "memory/replicated/record_sealer.h"

namespace waggle::cluster {

Result<MoveRow> MoveRecord::read() {
  // The statement stays prepared across a migration, so its columns must not change.
  const Result<SqlRows> rows = database_.query(R"(
      SELECT move.* FROM waggle.cluster, jsonb_to_record(to_jsonb(cluster)) AS move (
        move_id int8, move_swarm text, move_source int8, move_target int8, move_state text,
        move_term int8, move_seq int8, move_problem text))");
  if (!rows) return std::unexpected(rows.error());
  const auto* const state = std::ranges::find(kMoveStateNames, rows->text(0, "move_state"));
  if (state == std::end(kMoveStateNames)) return MoveRow();
  return MoveRow{.id = rows->number(0, "move_id"),
                 .swarm = std::string(rows->text(0, "move_swarm")),
                 .source = rows->number(0, "move_source"),
                 .target = rows->number(0, "move_target"),
                 .state = static_cast<MoveState>(state - std::begin(kMoveStateNames)),
                 .term = rows->number(0, "move_term"),
                 .seq = rows->number(0, "move_seq"),
                 .problem = std::string(rows->text(0, "move_problem"))};
}

Result<bool> MoveRecord::start(const MoveRow& move) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.cluster
      SET move_id = $1, move_swarm = $2, move_source = $3, move_target = $4, move_state = 'copying',
          move_term = 0, move_seq = 0, move_problem = ''
      WHERE move_id = $1 - 1 AND move_state IN ('done', 'failed')
        AND EXISTS (SELECT FROM waggle.shard WHERE id = $4)
      RETURNING pg_notify('waggle', ''))";
  const auto rows = database_.commit(kSql, {move.id, move.swarm, move.source, move.target});
  if (!rows) return std::unexpected(rows.error());
  if (rows->size() > 0) return true;
  // An attempt whose answer was lost may have started it.
  const Result<MoveRow> latest = read();
  if (!latest) return std::unexpected(unconfirmed(latest.error()));
  return latest->id == move.id && latest->swarm == move.swarm && latest->target == move.target;
}

Status MoveRecord::set_ready(const MoveRow& move) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.cluster SET move_state = 'ready' WHERE move_id = $1 AND move_state = 'copying'
      RETURNING pg_notify('waggle', ''))";
  return database_.execute(kSql, {move.id});
}

Status MoveRecord::set_paused(const MoveRow& move, Fence fence, std::int64_t seq) {
  const Result<SqlRows> rows =
      database_.commit("SELECT * FROM waggle.pause_move($1, $2, $3, $4, $5)",
                       {move.id, move.source, fence.term, fence.owner, seq});
  if (!rows) return std::unexpected(rows.error());
  if (rows->size() == 0) return failed(Code::kDenied, "this node has been deposed");
  return {};
}

Status MoveRecord::set_failed(const MoveRow& move, std::string_view problem) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.cluster SET move_state = 'failed', move_problem = $2
      WHERE move_id = $1 AND move_state NOT IN ('done', 'failed')
      RETURNING pg_notify('waggle', ''))";
  return database_.execute(kSql, {move.id, problem});
}

Result<std::string> MoveRecord::finish(const MoveRow& move, Fence fence,
                                       const LastEntries& entries) {
  constexpr std::string_view kSql =
      "SELECT * FROM waggle.finish_move($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12) "
      "AS problem";
  const Result<SqlRows> rows = database_.commit(
      kSql, {move.id, move.target, fence.term, fence.owner, entries.target_seq,
             Bytea{RecordSealer::hash_of(entries.target_body)}, Bytea{entries.target_body},
             Bytea{entries.source_hash}, entries.source_generation,
             Bytea{RecordSealer::hash_of(entries.source_body)}, Bytea{entries.source_body},
             static_cast<std::int64_t>(limits::kSwarms)});
  if (!rows) return std::unexpected(rows.error());
  if (rows->size() == 0) return failed(Code::kDenied, "this node has been deposed");
  return std::string(rows->text(0, "problem"));
}

}  // namespace waggle::cluster
