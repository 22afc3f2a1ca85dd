#include "cluster/postgres/diagnosis.h"

#include <fmt/format.h>

namespace waggle::cluster {

Result<std::string> diagnose_database(Connection& database, bool needs_replication) {
  const Result<SqlRows> rows = database.query(R"(
      SELECT current_setting('synchronous_standby_names') AS standbys,
        current_setting('fsync') = 'on' AS fsync,
        EXISTS (SELECT FROM pg_stat_replication) AS has_replica,
        EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'
                AND query_start < now() - interval '2 s') AS waits_for_replica,
        (SELECT max(blocker) FROM pg_stat_activity, unnest(pg_blocking_pids(pid)) blocker
         WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%waggle.%'
           AND query_start < now() - interval '1 s')::int8 AS blocker)");
  if (!rows) return std::unexpected(rows.error());
  const auto holds = [&](const char* column) { return rows->number(0, column) != 0; };
  const std::string_view standbys = rows->text(0, "standbys");
  if (!standbys.empty() && (!holds("has_replica") || holds("waits_for_replica")))
    return fmt::format(
        "the database cannot commit: it waits for a synchronous replica ({}). Start one, or check "
        "whether this server has been replaced as the primary",
        standbys);
  if (needs_replication && (standbys.empty() || !holds("fsync")))
    return "the nodes refuse to write, because the database's commits are no longer durable; set "
           "synchronous_standby_names and fsync = on";
  if (holds("blocker"))
    return fmt::format(
        "writes wait for a lock that database process {} holds; see pg_stat_activity",
        rows->number(0, "blocker"));
  return std::string();
}

}  // namespace waggle::cluster
