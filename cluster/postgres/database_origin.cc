#include "cluster/postgres/database_origin.h"

namespace waggle::cluster {

Status DatabaseOrigin::create_table(Connection& database) {
  return database.execute(R"sql(
      DO $origin$ BEGIN
        PERFORM pg_advisory_xact_lock(hashtext('waggle schema'));
        IF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'waggle' AND tablename = 'origin') THEN
          RETURN;
        END IF;
        CREATE TABLE waggle.origin (shard int8 PRIMARY KEY, stamp text NOT NULL);
        CREATE OR REPLACE FUNCTION waggle.current_stamp() RETURNS text LANGUAGE sql AS $$
          SELECT concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), oid,
                           pg_relation_filenode('waggle.origin'))
          FROM pg_database WHERE datname = current_database() $$;
      END $origin$)sql");
}

Status DatabaseOrigin::stamp(Connection& database, std::int64_t shard, Fence fence) {
  // A paused move could bring in a swarm whose shard has not begun its new epoch yet.
  constexpr std::string_view kSql = R"(
      WITH stamped AS (
        UPDATE waggle.origin SET stamp = waggle.current_stamp() FROM waggle.shard s
        WHERE origin.shard = $1 AND s.id = $1 AND s.term = $2 AND s.owner = $3 RETURNING s.id)
      UPDATE waggle.cluster
      SET move_state = 'failed', move_problem = 'the database was restarted or restored'
      WHERE move_state = 'paused' AND move_target IN (SELECT id FROM stamped))";
  return database.execute(kSql, {shard, fence.term, fence.owner});
}

Status DatabaseOrigin::follow(Connection& database) {
  MutexLock lock(mutex_);
  const std::string previous = identity_;
  lock.unlock();
  const Result<SqlRows> rows = database.query("SELECT waggle.current_stamp() AS stamp");
  if (!rows) return std::unexpected(rows.error());
  const std::string current(rows->text(0, "stamp"));
  if (current == previous) return {};
  Status renewed =
      database.execute("UPDATE waggle.origin SET stamp = $2 WHERE stamp = $1", {previous, current});
  lock.lock();
  if (renewed) identity_ = current;
  return renewed;
}

Result<bool> DatabaseOrigin::is_outdated(Connection& database, std::int64_t shard) {
  constexpr std::string_view kSql = R"(
      WITH added AS (
        INSERT INTO waggle.origin VALUES ($1, waggle.current_stamp()) ON CONFLICT DO NOTHING)
      SELECT 1 FROM waggle.origin WHERE shard = $1 AND stamp <> waggle.current_stamp())";
  if (const Status followed = follow(database); !followed) return std::unexpected(followed.error());
  const Result<SqlRows> rows = database.commit(kSql, {shard});
  if (!rows) return std::unexpected(rows.error());
  return rows->size() > 0;
}

}  // namespace waggle::cluster
