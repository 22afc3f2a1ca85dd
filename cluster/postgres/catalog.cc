#include "cluster/postgres/catalog.h"

#include <algorithm>
#include <utility>

#include "base/json/json_document.h"
#include "cluster/postgres/move_record.h"
#include "cluster/postgres/shard_log.h"

namespace waggle::cluster {
namespace {

constexpr std::string_view kLocateSwarm =
    "SELECT *, state = 'live' AS live FROM waggle.locate($1, $2)";

Placement placement_at(const SqlRows& rows, int row) {
  return {rows.number(row, "shard"), rows.number(row, "live") != 0, rows.number(row, "assigned"),
          rows.text(row, "state") == "reserved"};
}

Result<Placement> only_placement(const Result<SqlRows>& rows) {
  if (!rows) return std::unexpected(rows.error());
  return placement_at(*rows, 0);
}

std::string json_names(const std::vector<SwarmId>& swarms) {
  Json names{Json::Array{}};
  for (const SwarmId& swarm : swarms) names.push(swarm.value());
  return names.dump();
}

ShardRole role_named(std::string_view name) {
  const auto* const found = std::ranges::find(kShardRoleNames, name);
  if (found == std::end(kShardRoleNames)) return ShardRole::kCatchingUp;
  return static_cast<ShardRole>(found - std::begin(kShardRoleNames));
}

Json digest_entries(const Digests& digests) {
  Json entries{Json::Array{}};
  for (const auto& [setting, digest] : digests)
    entries.push(Json::object({{"setting", setting}, {"digest", digest}}));
  return entries;
}

// The column `replicas`.
Json report_entries(const NodeRow& node) {
  Json entries = digest_entries(node.digests);
  for (const auto& [shard, state] : node.replicas)
    entries.push(Json::object({{"shard", shard},
                               {"role", role_name(state.role)},
                               {"lag", state.lag},
                               {"problem", state.problem},
                               {"failing", state.failing},
                               {"obstacle", static_cast<std::int64_t>(state.obstacle)},
                               {"bytes", state.bytes ? Json(*state.bytes) : Json()}}));
  entries.push(Json::object({{"program", node.version.program},
                             {"protocol", node.version.protocol},
                             {"format", node.version.format}}));
  for (const auto& [address, reached] : node.ports.reached)
    entries.push(Json::object({{"probed", address}, {"reached", reached}}));
  if (!node.ports.blocked.empty()) entries.push(Json::object({{"blocked", node.ports.blocked}}));
  return entries;
}

}  // namespace

Result<ClusterView> Catalog::read_view() {
  Result<MoveRow> move = MoveRecord(database_).read();
  if (!move) return std::unexpected(move.error());
  Result<std::vector<ShardRow>> shards = read_shards(database_);
  if (!shards) return std::unexpected(shards.error());
  const Result<SqlRows> rows = database_.query(R"(
      SELECT name, address, expires > now() AS alive, draining, replica.*,
        bytes IS NOT NULL AS sized,
        (extract(epoch FROM expires) * 1000000)::int8 AS report
      FROM waggle.node LEFT JOIN jsonb_to_recordset(replicas)
        AS replica (shard int8, role text, lag int8, problem text, failing text,
                    obstacle int8, bytes int8, program text, protocol int8, format int8,
                    probed text, reached boolean, blocked text, setting text, digest text) ON true
      ORDER BY name)");
  if (!rows) return std::unexpected(rows.error());
  ClusterView view{.shards = std::move(*shards), .nodes = {}, .move = std::move(*move)};
  for (int row = 0; row < rows->size(); ++row) {
    const auto text = [&](const char* column) { return std::string(rows->text(row, column)); };
    const auto number = [&](const char* column) { return rows->number(row, column); };
    if (view.nodes.empty() || view.nodes.back().name != text("name"))
      view.nodes.push_back({text("name"),
                            text("address"),
                            number("alive") != 0,
                            number("draining") != 0,
                            {},
                            number("report")});
    NodeRow& node = view.nodes.back();
    // A node also reports on shards that have been removed.
    if (const std::string role = text("role");
        !role.empty() && view.find_shard(number("shard")) != nullptr)
      node.replicas[number("shard")] = {
          role_named(role),
          number("lag"),
          text("problem"),
          text("failing"),
          static_cast<Obstacle>(number("obstacle")),
          number("sized") != 0 ? std::optional<std::uint64_t>(number("bytes")) : std::nullopt};
    if (number("protocol") != 0)
      node.version = {text("program"), number("protocol"), number("format")};
    if (!text("probed").empty()) node.ports.reached[text("probed")] = number("reached") != 0;
    if (!text("blocked").empty()) node.ports.blocked = text("blocked");
    if (!text("setting").empty()) node.digests[text("setting")] = text("digest");
  }
  return view;
}

Status Catalog::report(const NodeRow& node, const NodeSettings& settings, Millis lifetime) {
  constexpr std::string_view kSql = R"(
      INSERT INTO waggle.node (name, address, expires, replicas, security, key, single_database)
      VALUES ($1, $2, now() + $3 * interval '1 ms', $4::jsonb, $5, $6, $7 <> 0)
      ON CONFLICT (name) DO UPDATE
      SET address = excluded.address, expires = excluded.expires, replicas = excluded.replicas,
          security = $5, key = $6, single_database = $7 <> 0)";
  return database_.execute(
      kSql, {node.name, node.address, lifetime.count, report_entries(node).dump(),
             settings.security, settings.key, std::int64_t{settings.single_database}});
}

Result<std::map<std::string, NodeSettings>> Catalog::read_settings() {
  const Result<SqlRows> rows =
      database_.query("SELECT * FROM waggle.node WHERE to_jsonb(node) ->> 'security' IS NOT NULL");
  if (!rows) return std::unexpected(rows.error());
  std::map<std::string, NodeSettings> settings;
  for (int row = 0; row < rows->size(); ++row)
    settings.emplace(
        rows->text(row, "name"),
        NodeSettings{rows->number(row, "security"), std::string(rows->text(row, "key")),
                     rows->number(row, "single_database") != 0});
  return settings;
}

Status Catalog::remove_node(std::string_view name) {
  return database_.execute(
      "DELETE FROM waggle.node WHERE name = $1 OR expires < now() - interval '1 day'", {name});
}

Status Catalog::set_draining(std::string_view name, bool draining) {
  return database_.execute(
      "UPDATE waggle.node SET draining = $2 <> 0 WHERE name = $1 RETURNING pg_notify('waggle', '')",
      {name, std::int64_t{draining}});
}

Status Catalog::require_version(const NodeVersion& version) {
  return database_.execute("SELECT waggle.require_version($1, $2)",
                           {version.protocol, version.format});
}

Result<std::int64_t> Catalog::read_security() {
  // The statement stays prepared across a migration, so its columns must not change.
  const Result<SqlRows> rows = database_.query(
      "SELECT coalesce((to_jsonb(c) ->> 'security')::int8, $1) AS security FROM waggle.cluster c",
      {kSecurityUnknown});
  if (!rows) return std::unexpected(rows.error());
  return rows->number(0, "security");
}

Result<bool> Catalog::replace_security(std::int64_t expected, std::int64_t security) {
  const Result<SqlRows> rows =
      database_.commit("UPDATE waggle.cluster SET security = $2 WHERE security = $1 RETURNING 1",
                       {expected, security});
  if (!rows) return std::unexpected(rows.error());
  return rows->size() > 0;
}

// A setting gets its row once it is not empty, so any node can bring the first policy.
Status Catalog::record_guards(std::string_view node, const Digests& guards, bool replace) {
  constexpr std::string_view kRecord = R"(
      INSERT INTO waggle.guard AS old
      SELECT own.setting, own.digest, ARRAY[$1::text]
      FROM jsonb_to_recordset($2::jsonb) AS own (setting text, digest text)
      LEFT JOIN waggle.guard USING (setting)
      WHERE CASE WHEN holders IS NULL THEN own.digest !~ '^0*$'
                 WHEN $1 = ANY (holders) THEN own.digest <> guard.digest
                 ELSE own.digest = guard.digest OR $3 <> 0 END
      ON CONFLICT (setting) DO UPDATE
      SET digest = excluded.digest,
          holders = CASE old.digest WHEN excluded.digest THEN old.holders END || $1::text
      WHERE $1 = ANY (old.holders) OR old.digest = excluded.digest OR $3 <> 0)";
  return database_.execute(kRecord, {node, digest_entries(guards).dump(), std::int64_t{replace}});
}

Result<std::vector<std::string>> Catalog::lacking_guards(std::string_view node,
                                                         const Digests& guards) {
  constexpr std::string_view kLacking = R"(
      SELECT setting FROM waggle.guard
      JOIN jsonb_to_recordset($2::jsonb) AS own (setting text, digest text) USING (setting)
      WHERE own.digest <> guard.digest AND $1 <> ALL (holders) ORDER BY setting)";
  const Result<SqlRows> rows = database_.query(kLacking, {node, digest_entries(guards).dump()});
  if (!rows) return std::unexpected(rows.error());
  std::vector<std::string> lacking;
  for (int row = 0; row < rows->size(); ++row) lacking.emplace_back(rows->text(row, "setting"));
  return lacking;
}

Result<std::int64_t> Catalog::read_connection_limit() {
  const Result<SqlRows> rows = database_.query(R"(
      SELECT least(
        current_setting('max_connections')::int8 -
          current_setting('superuser_reserved_connections')::int8,
        (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
        (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())
      ) AS allowed)");
  if (!rows) return std::unexpected(rows.error());
  return rows->number(0, "allowed");
}

Status Catalog::ensure_shards(std::int64_t count) {
  return database_.execute(
      "INSERT INTO waggle.shard (id) SELECT generate_series(0, $1 - 1) ON CONFLICT DO NOTHING",
      {count});
}

Status Catalog::add_shard(std::int64_t shard, const CheckpointInfo& checkpoint,
                          const std::vector<SwarmId>& swarms, const std::vector<SwarmId>& deleted) {
  // Generation 1 makes the first owner start a new epoch, since the source could be used again.
  constexpr std::string_view kSql = R"(
      INSERT INTO waggle.shard
        (id, generation, checkpoint, seq, confirmed, floor, checkpoint_seq, checkpoint_size)
      SELECT $1, 1, $2, $3, $3, $3, $3, $4 FROM waggle.import_swarms($1, $5::jsonb, $6::jsonb)
      WHERE NOT EXISTS (SELECT FROM waggle.shard WHERE id = $1 AND checkpoint = $2)
      RETURNING pg_notify('waggle', ''))";
  return database_.execute(kSql, {shard, checkpoint.id, checkpoint.seq, checkpoint.size,
                                  json_names(swarms), json_names(deleted)});
}

Result<bool> Catalog::remove_shard(std::int64_t shard, bool force) {
  Result<SqlRows> rows = database_.commit("SELECT waggle.remove_shard($1, $2 <> 0) AS removed",
                                          {shard, std::int64_t{force}});
  if (!rows) return std::unexpected(rows.error());
  if (rows->number(0, "removed") != 0) return true;
  // An attempt whose answer was lost may have removed it.
  rows = database_.query("SELECT FROM waggle.shard WHERE id = $1", {shard});
  if (!rows) return std::unexpected(unconfirmed(rows.error()));
  return rows->size() == 0;
}

Result<bool> Catalog::was_removed(std::int64_t shard, std::int64_t generation) {
  constexpr std::string_view kSql = R"(
      SELECT FROM waggle.cluster
      WHERE first_generation > $2 AND NOT EXISTS (SELECT FROM waggle.shard WHERE id = $1))";
  const Result<SqlRows> rows = database_.query(kSql, {shard, generation});
  if (!rows) return std::unexpected(rows.error());
  return rows->size() > 0;
}

Status Catalog::accept_rollback() {
  // The counters were rolled back too. The clock lifts them above values that have been forgotten.
  return database_.execute(R"(
      UPDATE waggle.shard
      SET generation = greatest(generation + 1, millis), term = greatest(term + 1, millis),
          loss = '', owner = 0, node = '', address = ''
      FROM (SELECT (extract(epoch FROM now()) * 1000)::int8 AS millis) clock)");
}

Result<Placement> Catalog::locate(const SwarmId& swarm) {
  return only_placement(database_.query(kLocateSwarm, {swarm.value(), "reserved"}));
}

Result<std::int64_t> Catalog::peek(const SwarmId& swarm) {
  constexpr std::string_view kSql = R"(
      SELECT coalesce(
        (SELECT shard FROM waggle.placement WHERE swarm = $1),
        ('x' || left(encode(sha256(convert_to(id || $1, 'UTF8')), 'hex'), 8))::bit(32)::int8 %
          (SELECT count(*) FROM waggle.shard)) AS shard
      FROM waggle.cluster)";
  const Result<SqlRows> rows = database_.query(kSql, {swarm.value()});
  if (!rows) return std::unexpected(rows.error());
  return rows->number(0, "shard");
}

Result<Placement> Catalog::pin(const SwarmId& swarm) {
  return only_placement(database_.commit(kLocateSwarm, {swarm.value(), "pinned"}));
}

Result<std::map<SwarmId, Placement>> Catalog::read_placements() {
  const Result<SqlRows> rows = database_.query(R"(
      SELECT *, coalesce(to_jsonb(placement) ->> 'state', 'live') = 'live' AS live
      FROM waggle.placement)");
  if (!rows) return std::unexpected(rows.error());
  std::map<SwarmId, Placement> placements;
  for (int row = 0; row < rows->size(); ++row)
    placements.emplace(rows->text(row, "swarm"), placement_at(*rows, row));
  return placements;
}

}  // namespace waggle::cluster
