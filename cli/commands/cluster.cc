#include "cli/commands/cluster.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/size_text.h"
#include "cli/config/config.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "cli/snapshots/deferred_signal.h"
#include "cluster/admin.h"
#include "cluster/backup.h"
#include "cluster/security.h"
#include "runtime/io/system_clock.h"
#include "runtime/store_key_file.h"

namespace waggle::cli {
namespace {

constexpr Millis kDefaultClusterTimeout{60'000};
constexpr Millis kDefaultStatusWait{10'000};

Json null_if_empty(const std::string& text) {
  return text.empty() ? Json() : Json(text);
}

Report report_shards(const cluster::ClusterStatus& status) {
  Json list{Json::Array{}};
  TableRows rows = {{"SHARD", "OWNER", "TERM", "SEQUENCE", "STANDBYS", "SWARMS", "ADDRESS"}};
  std::string problems;
  for (const cluster::ShardRow& shard : status.view.shards) {
    const std::vector<std::string>& swarms = status.swarms.at(shard.id);
    const bool served = shard.served();
    const std::string problem = status.view.problem_of(shard);
    list.push(Json::object({{"shard", shard.id},
                            {"owner", served ? Json(shard.node) : Json()},
                            {"address", served ? Json(shard.address) : Json()},
                            {"term", shard.term},
                            {"sequence", shard.seq},
                            {"floor", shard.floor},
                            {"checkpoint", shard.checkpoint.seq},
                            {"standbys", status.view.standbys(shard)},
                            {"problem", null_if_empty(problem)},
                            {"swarms", Json::Array(swarms.begin(), swarms.end())}}));
    rows.push_back({std::to_string(shard.id), served ? shard.node : "-", std::to_string(shard.term),
                    std::to_string(shard.seq), std::to_string(status.view.standbys(shard)),
                    std::to_string(swarms.size()), served ? shard.address : "-"});
    if (!problem.empty()) problems += fmt::format("shard {}: {}\n", shard.id, problem);
  }
  return {list, table(rows) + problems};
}

Report report_security(std::int64_t security) {
  if (security == cluster::kSecurityUnknown) return {Json(), "unknown"};
  const std::vector<std::string> names = cluster::security_names(security);
  return {Json(Json::Array(names.begin(), names.end())),
          names.empty() ? "none" : fmt::format("{}", fmt::join(names, ", "))};
}

Report report_nodes(const cluster::ClusterStatus& status) {
  const cluster::ClusterView& view = status.view;
  // A node cannot report while the database confirms no writes.
  const char* const silent = status.problem.empty() ? "down" : "unknown";
  Json list{Json::Array{}};
  TableRows rows = {{"NODE", "ADDRESS", "STATE", "SHARD", "ROLE", "LAG", "PROBLEM"}};
  std::set<std::string> keys;
  for (const cluster::NodeRow& node : view.nodes) {
    Json shards{Json::Array{}};
    if (!node.alive) rows.push_back({node.name, node.address, silent, "-", "-", "-", "-"});
    for (const auto& [shard, replica] : node.alive ? node.replicas : cluster::ReplicaStates()) {
      const std::string role(cluster::role_name(replica.role));
      shards.push(Json::object({{"shard", shard},
                                {"role", role},
                                {"lag", replica.lag},
                                {"problem", null_if_empty(replica.problem)}}));
      rows.push_back({node.name, node.address, node.draining ? "draining" : "up",
                      std::to_string(shard), role, std::to_string(replica.lag),
                      replica.problem.empty() ? "-" : replica.problem});
    }
    const auto settings = status.settings.find(node.name);
    const bool known = settings != status.settings.end();
    if (known && node.alive) keys.insert(settings->second.key);
    list.push(Json::object(
        {{"node", node.name},
         {"address", node.address},
         {"alive", node.alive},
         {"draining", node.draining},
         {"security", known ? report_security(settings->second.security).json : Json()},
         {"key", known ? null_if_empty(settings->second.key) : Json()},
         {"shards", shards}}));
  }
  if (view.nodes.empty()) return {list, "no node is running\n"};
  if (keys.size() < 2) return {list, table(rows)};
  return {list, table(rows) +
                    "problem: the nodes have different coordinator keys (see --json), so a client "
                    "or node reaches only the shards of nodes with its key\n"};
}

// For each setting on which the live nodes disagree, the groups of nodes that agree.
Report report_differences(const cluster::ClusterView& view) {
  std::map<std::string, std::map<std::string, std::vector<std::string>>> settings;
  for (const cluster::NodeRow& node : view.nodes)
    for (const auto& [setting, digest] : node.digests)
      if (node.alive) settings[setting][digest].push_back(node.name);
  Report report{Json(Json::Array{}), {}};
  for (const auto& [setting, by_digest] : settings) {
    if (by_digest.size() < 2) continue;
    std::set<std::vector<std::string>> sorted;
    for (const auto& [digest, names] : by_digest) sorted.insert(names);
    Json groups{Json::Array{}};
    report.text += fmt::format("problem: the nodes have different {}:", setting);
    for (const std::vector<std::string>& names : sorted) {
      groups.push(Json(Json::Array(names.begin(), names.end())));
      report.text += fmt::format(" ({})", fmt::join(names, ", "));
    }
    report.text += '\n';
    report.json.push(Json::object({{"setting", setting}, {"groups", groups}}));
  }
  return report;
}

// The latest move is shown while it is under way, and after it has failed.
Report report_move(const cluster::MoveRow& move) {
  if (move.state == cluster::MoveState::kDone) return {};
  const std::string state(cluster::kMoveStateNames[static_cast<std::size_t>(move.state)]);
  return {Json::object({{"swarm", move.swarm},
                        {"from", move.source},
                        {"shard", move.target},
                        {"state", state},
                        {"problem", null_if_empty(move.problem)}}),
          fmt::format("move of swarm '{}' from shard {} to {}: {}{}{}\n", move.swarm, move.source,
                      move.target, state, move.problem.empty() ? "" : ": ", move.problem)};
}

Millis cluster_timeout(const Config& config) {
  return config.timeout_given ? Millis{config.timeout_millis} : kDefaultClusterTimeout;
}

Result<Report> cluster_status(const CommandLine& /*line*/, const Config& config) {
  cluster::ClusterOptions options = config.cluster;
  if (!config.timeout_given) options.outage_wait.millis = kDefaultStatusWait.count;
  const Result<cluster::ClusterStatus> status = cluster::read_status(options);
  if (!status) return std::unexpected(status.error());
  const Report shards = report_shards(*status);
  const Report nodes = report_nodes(*status);
  const Report security = report_security(status->security);
  const Report differences = report_differences(status->view);
  const Report move = report_move(status->view.move);
  const std::string problem = status->problem.empty() ? "" : "problem: " + status->problem + '\n';
  return Report{
      Json::object({{"cluster", status->id},
                    {"security", security.json},
                    {"problem", null_if_empty(status->problem)},
                    {"shards", shards.json},
                    {"nodes", nodes.json},
                    {"differences", differences.json},
                    {"move", move.json}}),
      fmt::format("cluster {}\nrequired security: {}\n{}\n{}\n{}", status->id, security.text,
                  problem + move.text, shards.text, nodes.text + differences.text)};
}

Result<Report> cluster_drain(const CommandLine& line, const Config& config) {
  const std::string node = line.arguments.text("node");
  if (line.arguments.flag("cancel")) {
    if (const Status done = cluster::cancel_drain(config.cluster, node); !done)
      return std::unexpected(done.error());
    return Report{Json::object({{"node", node}, {"draining", false}}),
                  fmt::format("node '{}' accepts shards again\n", node)};
  }
  const auto moved = cluster::drain_node(config.cluster, node, cluster_timeout(config));
  if (!moved) return std::unexpected(moved.error());
  if (!moved->warning.empty()) log_warning(moved->warning);
  return Report{
      Json::object({{"node", node}, {"draining", true}, {"moved", moved->shards}}),
      fmt::format("drained node '{}': moved {}\n", node, counted(moved->shards, "shard"))};
}

Result<Report> cluster_move(const CommandLine& line, const Config& config) {
  const std::string swarm = line.arguments.text("name");
  if (line.arguments.flag("cancel")) {
    const Result<cluster::MoveRow> move = cluster::cancel_move(config.cluster, swarm);
    if (!move) return std::unexpected(move.error());
    return Report{
        Json::object({{"swarm", move->swarm}, {"shard", move->source}, {"cancelled", true}}),
        fmt::format("swarm '{}' stays on shard {}\n", move->swarm, move->source)};
  }
  const auto shard = static_cast<std::int64_t>(line.arguments.natural("shard"));
  const Result<std::int64_t> source =
      cluster::move_swarm(config.cluster, SwarmId(swarm), shard, cluster_timeout(config));
  if (!source) return std::unexpected(source.error());
  const bool moved = *source != shard;
  return Report{
      Json::object({{"swarm", swarm}, {"from", *source}, {"shard", shard}, {"moved", moved}}),
      moved ? fmt::format("moved swarm '{}' from shard {} to shard {}\n", swarm, *source, shard)
            : fmt::format("swarm '{}' is already on shard {}\n", swarm, shard)};
}

Result<Report> cluster_remove_shard(const CommandLine& line, const Config& config) {
  const auto shard = static_cast<std::int64_t>(line.arguments.natural("shard"));
  const Status removed = cluster::remove_shard(config.cluster, shard, line.arguments.flag("force"));
  if (!removed) return std::unexpected(removed.error());
  return Report{
      Json::object({{"shard", shard}, {"removed", true}}),
      fmt::format("removed shard {0}; start nodes with --cluster-shards {0} or less\n", shard)};
}

Result<Report> cluster_import(const CommandLine& line, const Config& config) {
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return std::unexpected(key.error());
  const auto imported =
      cluster::import_store(config.cluster, *key, expand_home(line.arguments.text("store")),
                            line.arguments.flag("plain") ? nullptr : *key);
  if (!imported) return std::unexpected(imported.error());
  return Report{Json::object({{"shard", imported->shard}, {"swarms", imported->swarms}}),
                fmt::format("imported {} as shard {}\n", counted(imported->swarms, "swarm"),
                            imported->shard)};
}

// Adds the size and the numbers of shards and swarms.
Report report_snapshot(Json json, const std::string& action, const ClusterSnapshot& snapshot) {
  std::size_t swarms = 0;
  for (const CheckedSnapshot& shard : snapshot.shards) swarms += shard.live_swarms();
  json.set("bytes", snapshot.bytes).set("shards", snapshot.shards.size()).set("swarms", swarms);
  return {std::move(json),
          fmt::format("{}: {}, {}, {}\n", action, size_text(snapshot.bytes),
                      counted(snapshot.shards.size(), "shard"), counted(swarms, "swarm"))};
}

Result<Report> cluster_snapshot(const CommandLine& line, const Config& config) {
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return std::unexpected(key.error());
  const std::string file = line.arguments.text("file");
  if (file == "-") return failed(Code::kRejected, "a cluster's snapshot must be saved to a file");
  cluster::SnapshotRequest request{
      *key, file, line.arguments.flag("force"), {WAGGLE_VERSION, SystemClock().now().wall_millis}};
  DeferredSignal interruption;
  request.stop = interruption.token();
  request.on_loss = [](const std::string& evidence) {
    log_warning("this snapshot will be incomplete: " + evidence);
    return Status();
  };
  Json json = Json::object({{"file", file}});
  if (!line.arguments.has("shard")) {
    const Result<ClusterSnapshot> saved = cluster::save_cluster(config.cluster, request);
    if (!saved) return std::unexpected(saved.error());
    if (saved->shards.size() == 1) json.set("shard", 0);
    return report_snapshot(std::move(json), "saved the cluster to " + file, *saved);
  }
  const auto shard = static_cast<std::int64_t>(line.arguments.natural("shard"));
  const Result<CheckedSnapshot> saved = cluster::save_shard(config.cluster, shard, request);
  if (!saved) return std::unexpected(saved.error());
  json.set("shard", shard).set("bytes", saved->summary.bytes).set("swarms", saved->live_swarms());
  return Report{
      json, fmt::format("saved shard {} to {}: {}, {}\n", shard, file,
                        size_text(saved->summary.bytes), counted(saved->live_swarms(), "swarm"))};
}

Result<Report> cluster_restore(const CommandLine& line, const Config& config) {
  const Arguments& given = line.arguments;
  if (given.flag("plain") && given.has("snapshot_key"))
    return failed(Code::kRejected, "--plain excludes --snapshot-key");
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return std::unexpected(key.error());
  Result<StoreKeyPtr> file_key = given.flag("plain") ? nullptr : *key;
  if (given.has("snapshot_key")) file_key = read_store_key(expand_home(given.text("snapshot_key")));
  if (!file_key) return std::unexpected(file_key.error());
  const std::string file = given.text("file");
  const auto restored = cluster::restore_cluster(config.cluster, *key, file, *file_key);
  if (!restored) return std::unexpected(restored.error());
  return report_snapshot(Json::object({{"file", file}, {"cluster", restored->id}}),
                         fmt::format("restored {} as the new cluster {}", file, restored->id),
                         restored->snapshot);
}

template <Result<Report> (*kReport)(const CommandLine&, const Config&)>
int run_on_cluster(const CommandLine& line, const Config& config) {
  if (config.cluster.database.empty())
    return fail_usage("name the cluster's database with --cluster CONNINFO or WAGGLE_CLUSTER",
                      line.json);
  Config patient = config;
  patient.cluster.outage_wait.millis = cluster_timeout(config).count;
  if (!line.json)
    patient.cluster.outage_wait.on_outage = [](const std::string& reason) {
      say("retrying until --timeout: " + reason);
    };
  return print_report(kReport(line, patient), line.json);
}

int run_cluster_move(const CommandLine& line, const Config& config) {
  const Arguments& given = line.arguments;
  const bool complete = given.flag("cancel") || (given.has("name") && given.has("shard"));
  if (complete || config.cluster.database.empty())
    return run_on_cluster<cluster_move>(line, config);
  return fail_usage("name the swarm and its target: waggle cluster move SWARM --shard N",
                    line.json);
}

Parameter database_parameter() {
  return {"cluster.database", ParameterType::kString, "--cluster CONNINFO",
          "PostgreSQL connection string of the cluster [WAGGLE_CLUSTER]"};
}

Parameter single_database_parameter() {
  return {"cluster.single_database", ParameterType::kFlag, "--cluster-single-database",
          "Accept a database without synchronous replication [WAGGLE_CLUSTER_SINGLE_DATABASE]"};
}

}  // namespace

std::vector<Parameter> serve_cluster_parameters() {
  using enum ParameterType;
  return {
      database_parameter(),
      single_database_parameter(),
      {"cluster.lower_security", kFlag, "--cluster-lower-security",
       "Let this node's keys, rules and policies replace those in force "
       "[WAGGLE_CLUSTER_LOWER_SECURITY]"},
      {"cluster.node", kString, "--cluster-node NAME",
       "Unique name of this node [WAGGLE_CLUSTER_NODE, HOST:PORT]"},
      {"cluster.advertise", kString, "--cluster-advertise HOST",
       "Host to which clients are redirected [WAGGLE_CLUSTER_ADVERTISE, that of --listen]"},
      {"cluster.shards", kString, "--cluster-shards N",
       "Add shards until the cluster has this many [WAGGLE_CLUSTER_SHARDS, 1]"},
      {"cluster.lease", kString, "--cluster-lease TIME",
       "Silence after which a standby takes over [WAGGLE_CLUSTER_LEASE, 5s]"},
      {"cluster.checkpoint_bytes", kString, "--cluster-checkpoint-bytes SIZE",
       "Minimum log size between checkpoints [WAGGLE_CLUSTER_CHECKPOINT_BYTES, 64MiB]"},
  };
}

std::vector<ClusterCommand> cluster_commands() {
  using enum ParameterType;
  const Parameter database = database_parameter();
  const Parameter key{"coordinator.store_key", kString, "--store-key FILE",
                      "The key of an encrypted cluster [WAGGLE_STORE_KEY]"};
  return {
      {run_on_cluster<cluster_status>,
       "cluster status",
       "Show the shards, nodes, roles and lag",
       {database}},
      {run_on_cluster<cluster_drain>,
       "cluster drain",
       "Move a node's shards to other nodes",
       {Parameter{"node", kString, "NODE", "Node name"}.required(),
        {"cancel", kFlag, "--cancel", "Let the node take shards again"},
        database},
       "Waits until other nodes serve the shards, for at most --timeout [60s].\n"
       "Until it restarts, the node takes a shard only if no other node does."},
      {run_cluster_move,
       "cluster move",
       "Move a swarm to another shard",
       {{"name", kString, "SWARM", "Swarm to move"},
        {"shard", kNatural, "--shard N", "Target shard"},
        {"cancel", kFlag, "--cancel", "Stop the move that is under way"},
        database},
       "The swarm keeps its history, cursors and claims. It is copied while it serves, and then\n"
       "both shards pause briefly, as in a takeover. Waits for at most --timeout [60s]. The move\n"
       "goes on without the command; run it again to keep waiting."},
      {run_on_cluster<cluster_remove_shard>,
       "cluster remove-shard",
       "Remove the last shard if it is empty",
       {Parameter{"shard", kNatural, "N", "Number of the last shard"}.required(),
        {"force", kFlag, "--force", "Forget the names of its deleted and scheduled swarms"},
        database},
       "Lower --cluster-shards as well, or the next node that starts adds the shard again."},
      {run_on_cluster<cluster_import>,
       "cluster import",
       "Copy a stopped coordinator's store into a new shard",
       {Parameter{"store", kString, "--store DIR", "The coordinator's data directory"}.required(),
        {"plain", kFlag, "--plain", "The store is not encrypted, even though --store-key is given"},
        key,
        database,
        single_database_parameter()},
       "Creates the cluster if necessary. The store is not changed. Its swarms keep their\n"
       "revisions and history, and the cluster must have no swarms of the same names."},
      {run_on_cluster<cluster_snapshot>,
       "cluster snapshot",
       "Save a snapshot of the whole cluster",
       {Parameter{"file", kString, "FILE", "File to write"}.required(),
        {"shard", kNatural, "--shard N", "Save only this shard, for `waggle snapshot restore`"},
        {"force", kFlag, "--force", "Overwrite an existing file"},
        key,
        database,
        single_database_parameter()},
       "Uses only the database, so no node has to be running. Fails unless a replica confirms\n"
       "that the server is the current primary; --cluster-single-database skips that check.\n"
       "All shards are saved as they were at one moment, also while a swarm moves."},
      {run_on_cluster<cluster_restore>,
       "cluster restore",
       "Create a cluster from a snapshot, in an empty database",
       {Parameter{"file", kString, "FILE", "Snapshot of a whole cluster"}.required(),
        {"coordinator.store_key", kString, "--store-key FILE",
         "Encrypt the new cluster [WAGGLE_STORE_KEY]"},
        {"snapshot_key", kString, "--snapshot-key FILE",
         "The key of an encrypted snapshot, if it differs [--store-key]"},
        {"plain", kFlag, "--plain",
         "The snapshot is not encrypted, even though --store-key is given"},
        database,
        single_database_parameter()},
       "Stop the old nodes first. Afterwards, start the nodes with empty data directories. Every\n"
       "shard starts a new epoch. If the command is interrupted, run it again."},
  };
}

}  // namespace waggle::cli
