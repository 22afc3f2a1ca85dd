#include "cluster/postgres/shard_log.h"

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "memory/replicated/record_sealer.h"

namespace waggle::cluster {
namespace {

constexpr std::string_view kReadPart =
    "SELECT body FROM waggle.checkpoint WHERE shard = $1 AND id = $2 AND part = $3";

}  // namespace

ShardRow shard_row(const SqlRows& rows, int row) {
  const auto number = [&](const char* column) { return rows.number(row, column); };
  const auto text = [&](const char* column) { return std::string(rows.text(row, column)); };
  return {.id = number("id"),
          .term = number("term"),
          .owner = number("owner"),
          .node = text("node"),
          .address = text("address"),
          .beat = number("beat"),
          .lease = {number("lease_ms")},
          .expired = number("expired") != 0,
          .seq = number("seq"),
          .hash = text("hash"),
          .confirmed = number("confirmed"),
          .generation = number("generation"),
          .loss = text("loss"),
          .floor = number("floor"),
          .checkpoint = {number("checkpoint"), number("checkpoint_seq"),
                         number("checkpoint_offset"), number("checkpoint_size")}};
}

Result<std::vector<ShardRow>> read_shards(Connection& database) {
  const Result<SqlRows> rows = database.query(R"(
      SELECT *, now() > renewed + lease_ms * interval '1 ms' AS expired
      FROM waggle.shard ORDER BY id)");
  if (!rows) return std::unexpected(rows.error());
  std::vector<ShardRow> shards;
  for (int row = 0; row < rows->size(); ++row) shards.push_back(shard_row(*rows, row));
  return shards;
}

Result<SqlRows> ShardLog::update(std::string_view sql, std::initializer_list<SqlValue> values) {
  Result<SqlRows> rows = database_.commit(sql, values);
  if (rows && rows->size() == 0) return failed(Code::kDenied, "this node has been deposed");
  return rows;
}

Status ShardLog::write(std::string_view sql, std::initializer_list<SqlValue> values) {
  return to_status(update(sql, values));
}

Result<ShardRow> ShardLog::read_row() {
  const auto rows = database_.query("SELECT * FROM waggle.shard WHERE id = $1", {shard_});
  if (!rows) return std::unexpected(rows.error());
  if (rows->size() == 0)
    return failed(Code::kNotFound, fmt::format("the cluster has no shard {}", shard_));
  return shard_row(*rows, 0);
}

Status ShardLog::read_entries(std::int64_t after, std::int64_t through, const VisitEntry& visit) {
  // A page has at most 1024 entries and about 8 MB.
  constexpr std::string_view kSql = R"(
      SELECT seq, term, body FROM (
        SELECT *, sum(octet_length(body)) OVER (ORDER BY seq) - octet_length(body) AS before
        FROM waggle.log WHERE shard = $1 AND seq > $2 AND seq <= least($3, $2 + 1024)) page
      WHERE before < 8000000 ORDER BY seq)";
  while (after < through) {
    const Result<SqlRows> page = database_.follow_up(kSql, {shard_, after, through});
    if (!page) return std::unexpected(page.error());
    int row = 0;
    for (; row < page->size() && page->number(row, "seq") == after + 1; ++row, ++after)
      if (Status done = visit(page->number(row, "term"), page->text(row, "body")); !done)
        return done;
    if (row == 0) return failed(Code::kNotFound, fmt::format("log entry {} is missing", after + 1));
  }
  return {};
}

Result<ShardRow> ShardLog::take_over(const ShardRow& seen, std::int64_t owner,
                                     std::string_view node, Millis lease) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.shard
      SET term = term + 1, owner = $4, node = $5, address = '', lease_ms = $6, renewed = now()
      WHERE id = $1 AND term = $2 AND beat = $3 AND loss = '' RETURNING *)";
  const auto rows = update(kSql, {shard_, seen.term, seen.beat, owner, node, lease.count});
  if (!rows) return std::unexpected(rows.error());
  return shard_row(*rows, 0);
}

Status ShardLog::announce(Fence fence, std::string_view address) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.shard SET address = $4, beat = beat + 1, renewed = now()
      WHERE id = $1 AND term = $2 AND owner = $3 RETURNING pg_notify('waggle', ''))";
  return write(kSql, {shard_, fence.term, fence.owner, address});
}

Status ShardLog::renew(Fence fence, std::int64_t confirmed) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.shard SET confirmed = greatest(confirmed, $4), beat = beat + 1, renewed = now()
      WHERE id = $1 AND term = $2 AND owner = $3 AND seq >= $4 RETURNING id)";
  return write(kSql, {shard_, fence.term, fence.owner, confirmed});
}

Status ShardLog::append(Fence fence, std::int64_t seq, std::string_view body) {
  constexpr std::string_view kSql = R"(
      WITH fenced AS (
        UPDATE waggle.shard
        SET seq = $4, hash = $5, confirmed = greatest(confirmed, $4 - 1), beat = beat + 1,
            renewed = now()
        WHERE id = $1 AND term = $2 AND owner = $3 AND (seq = $4 - 1 OR seq = $4 AND hash = $5)
        RETURNING id),
      appended AS (INSERT INTO waggle.log SELECT id, $4, $2, $6 FROM fenced ON CONFLICT DO NOTHING)
      SELECT id FROM fenced)";
  return write(kSql, {shard_, fence.term, fence.owner, seq, Bytea{RecordSealer::hash_of(body)},
                      Bytea{body}});
}

Result<std::int64_t> ShardLog::record_swarms(Fence fence, std::int64_t seq,
                                             const std::set<SwarmId>& swarms) {
  Json names{Json::Array{}};
  for (const SwarmId& swarm : swarms) names.push(swarm.value());
  const Result<SqlRows> rows =
      update("SELECT * FROM waggle.record_swarms($1, $2, $3, $4, $5::jsonb) AS misplaced",
             {shard_, fence.term, fence.owner, seq, names.dump()});
  if (!rows) return std::unexpected(rows.error());
  return rows->number(0, "misplaced");
}

Status ShardLog::release(Fence fence, std::string_view successor) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.shard SET owner = 0, node = $4, address = '', beat = beat + 1
      WHERE id = $1 AND term = $2 AND owner = $3 RETURNING pg_notify('waggle', ''))";
  return write(kSql, {shard_, fence.term, fence.owner, successor});
}

Status ShardLog::report_loss(std::int64_t generation, std::string_view evidence) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.shard SET loss = $3, owner = 0, node = '', address = ''
      WHERE id = $1 AND generation = $2)";
  return database_.execute(kSql, {shard_, generation, evidence});
}

Result<std::int64_t> ShardLog::new_checkpoint_id() {
  const Result<SqlRows> rows = database_.query("SELECT nextval('waggle.checkpoint_id') AS id");
  if (!rows) return std::unexpected(rows.error());
  return rows->number(0, "id");
}

Status ShardLog::write_part(std::int64_t checkpoint, std::int64_t part, std::string_view body) {
  Status written = database_.execute(
      "INSERT INTO waggle.checkpoint VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING",
      {shard_, checkpoint, part, Bytea{body}});
  if (!written) return written;
  const Result<SqlRows> stored = database_.query(kReadPart, {shard_, checkpoint, part});
  if (!stored) return std::unexpected(stored.error());
  if (stored->text(0, "body") == body) return {};
  return failed(Code::kUnavailable, part_place(checkpoint, part) + " failed verification");
}

Result<std::string> ShardLog::read_part(std::int64_t checkpoint, std::int64_t part) {
  const Result<SqlRows> rows = database_.follow_up(kReadPart, {shard_, checkpoint, part});
  if (!rows) return std::unexpected(rows.error());
  if (rows->size() == 0)
    return failed(Code::kNotFound, part_place(checkpoint, part) + " is missing");
  return std::string(rows->text(0, "body"));
}

Status ShardLog::publish_checkpoint(Fence fence, const CheckpointInfo& checkpoint) {
  constexpr std::string_view kSql = R"(
      UPDATE waggle.shard
      SET checkpoint = $4, checkpoint_seq = $5, checkpoint_offset = $6, checkpoint_size = $7,
          beat = beat + 1, renewed = now()
      WHERE id = $1 AND term = $2 AND owner = $3 AND checkpoint <= $4 AND seq >= $5 RETURNING id)";
  return write(kSql, {shard_, fence.term, fence.owner, checkpoint.id, checkpoint.seq,
                      checkpoint.offset, checkpoint.size});
}

Status ShardLog::trim(Fence fence, std::int64_t floor) {
  // A later owner's checkpoints get ids above the horizon, so a deposed owner cannot delete them.
  constexpr std::string_view kRaiseFloor = R"(
      UPDATE waggle.shard SET floor = greatest(floor, least($4, checkpoint_seq))
      WHERE id = $1 AND term = $2 AND owner = $3
      RETURNING floor, checkpoint, nextval('waggle.checkpoint_id') AS horizon)";
  constexpr std::string_view kDeleteEntries = R"(
      DELETE FROM waggle.log WHERE shard = $1
        AND seq <= least($2, (SELECT min(seq) + 255 FROM waggle.log WHERE shard = $1))
      RETURNING 1)";
  constexpr std::string_view kDeleteParts = R"(
      DELETE FROM waggle.checkpoint WHERE shard = $1 AND (id, part) IN (
        SELECT id, part FROM waggle.checkpoint WHERE shard = $1 AND id < $2 AND id <> $3 LIMIT 8)
      RETURNING 1)";
  const Result<SqlRows> row = update(kRaiseFloor, {shard_, fence.term, fence.owner, floor});
  if (!row) return std::unexpected(row.error());
  if (Status done = delete_in_slices(kDeleteEntries, {shard_, row->number(0, "floor")}); !done)
    return done;
  return delete_in_slices(kDeleteParts,
                          {shard_, row->number(0, "horizon"), row->number(0, "checkpoint")});
}

Result<std::int64_t> ShardLog::floor_keeping(std::int64_t bytes, std::int64_t through) {
  constexpr std::string_view kSql = R"(
      SELECT seq FROM (
        SELECT seq, sum(octet_length(body)) OVER (ORDER BY seq DESC) AS tail
        FROM waggle.log WHERE shard = $1 AND seq <= $2 AND seq > $2 - 65536) newest
      WHERE tail > $3 ORDER BY seq DESC LIMIT 1)";
  const Result<SqlRows> rows = database_.query(kSql, {shard_, through, bytes});
  if (!rows) return std::unexpected(rows.error());
  return rows->number(0, "seq");
}

Status ShardLog::vacuum() {
  return to_status(
      database_.query("VACUUM (SKIP_LOCKED, TRUNCATE false) waggle.log, waggle.checkpoint"));
}

Status ShardLog::delete_in_slices(std::string_view sql, std::initializer_list<SqlValue> values) {
  while (true) {
    const Result<SqlRows> deleted = database_.query(sql, values);
    if (!deleted) return std::unexpected(deleted.error());
    if (deleted->size() == 0) return {};
  }
}

}  // namespace waggle::cluster
