#include "cli/commands/cluster.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/process/output.h"
#include "cluster/admin.h"
#include "cluster/security.h"
#include "ops/durations.h"
#include "runtime/io/system_clock.h"
#include "runtime/store_key_file.h"

namespace waggle::cli {
namespace {

constexpr Millis kDefaultClusterTimeout{60'000};

// The two forms of a command's output.
struct ClusterReport {
  Json json;
  std::string text;
};

Json null_if_empty(const std::string& text) {
  return text.empty() ? Json() : Json(text);
}

ClusterReport report_shards(const cluster::ClusterStatus& status) {
  Json list{Json::Array{}};
  std::vector<std::vector<std::string>> rows = {
      {"SHARD", "OWNER", "TERM", "SEQUENCE", "STANDBYS", "SWARMS", "ADDRESS"}};
  std::string problems;
  for (const cluster::ShardRow& shard : status.view.shards) {
    const std::vector<std::string>& swarms = status.swarms.at(shard.id);
    const bool served = shard.served();
    list.push(Json::object({{"shard", shard.id},
                            {"owner", served ? Json(shard.node) : Json()},
                            {"address", served ? Json(shard.address) : Json()},
                            {"term", shard.term},
                            {"sequence", shard.seq},
                            {"floor", shard.floor},
                            {"checkpoint", shard.checkpoint.seq},
                            {"standbys", status.view.standbys(shard)},
                            {"problem", null_if_empty(shard.loss)},
                            {"swarms", Json::Array(swarms.begin(), swarms.end())}}));
    rows.push_back({std::to_string(shard.id), served ? shard.node : "-", std::to_string(shard.term),
                    std::to_string(shard.seq), std::to_string(status.view.standbys(shard)),
                    std::to_string(swarms.size()), served ? shard.address : "-"});
    if (!shard.loss.empty()) problems += fmt::format("shard {}: {}\n", shard.id, shard.loss);
  }
  return {list, table(rows) + problems};
}

ClusterReport report_security(std::int64_t security) {
  if (security == cluster::kSecurityUnknown) return {Json(), "unknown"};
  const std::vector<std::string> names = cluster::security_names(security);
  return {Json(Json::Array(names.begin(), names.end())),
          names.empty() ? "none" : fmt::format("{}", fmt::join(names, ", "))};
}

ClusterReport report_nodes(const cluster::ClusterStatus& status) {
  const cluster::ClusterView& view = status.view;
  // A node cannot report while the database confirms no writes.
  const char* const silent = status.problem.empty() ? "down" : "unknown";
  Json list{Json::Array{}};
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "ADDRESS", "STATE", "SHARD", "ROLE", "LAG", "PROBLEM"}};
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

// The latest move is shown while it is under way, and after it has failed.
ClusterReport report_move(const cluster::MoveRow& move) {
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

Result<ClusterReport> cluster_status(const Config& config) {
  const Result<cluster::ClusterStatus> status = cluster::read_status(config.cluster);
  if (!status) return std::unexpected(status.error());
  const ClusterReport shards = report_shards(*status);
  const ClusterReport nodes = report_nodes(*status);
  const ClusterReport security = report_security(status->security);
  const ClusterReport move = report_move(status->view.move);
  const std::string problem = status->problem.empty() ? "" : "problem: " + status->problem + '\n';
  return ClusterReport{Json::object({{"cluster", status->id},
                                     {"security", security.json},
                                     {"problem", null_if_empty(status->problem)},
                                     {"shards", shards.json},
                                     {"nodes", nodes.json},
                                     {"move", move.json}}),
                       fmt::format("cluster {}\nrequired security: {}\n{}\n{}\n{}", status->id,
                                   security.text, problem + move.text, shards.text, nodes.text)};
}

Result<ClusterReport> cluster_drain(const CommandLine& line, const Config& config) {
  const std::string node = line.arguments.text("node");
  if (line.arguments.flag("cancel")) {
    if (const Status done = cluster::cancel_drain(config.cluster, node); !done)
      return std::unexpected(done.error());
    return ClusterReport{Json::object({{"node", node}, {"draining", false}}),
                         fmt::format("node '{}' accepts shards again\n", node)};
  }
  const auto moved = cluster::drain_node(config.cluster, node, cluster_timeout(config));
  if (!moved) return std::unexpected(moved.error());
  return ClusterReport{
      Json::object({{"node", node}, {"draining", true}, {"moved", *moved}}),
      fmt::format("drained node '{}': moved {}\n", node, counted(*moved, "shard"))};
}

Result<ClusterReport> cluster_move(const CommandLine& line, const Config& config) {
  const std::string swarm = line.arguments.text("name");
  if (line.arguments.flag("cancel")) {
    const Result<cluster::MoveRow> move = cluster::cancel_move(config.cluster, swarm);
    if (!move) return std::unexpected(move.error());
    return ClusterReport{
        Json::object({{"swarm", move->swarm}, {"shard", move->source}, {"cancelled", true}}),
        fmt::format("swarm '{}' stays on shard {}\n", move->swarm, move->source)};
  }
  const auto shard = static_cast<std::int64_t>(line.arguments.natural("shard"));
  const Result<std::int64_t> source =
      cluster::move_swarm(config.cluster, SwarmId(swarm), shard, cluster_timeout(config));
  if (!source) return std::unexpected(source.error());
  const bool moved = *source != shard;
  return ClusterReport{
      Json::object({{"swarm", swarm}, {"from", *source}, {"shard", shard}, {"moved", moved}}),
      moved ? fmt::format("moved swarm '{}' from shard {} to shard {}\n", swarm, *source, shard)
            : fmt::format("swarm '{}' is already on shard {}\n", swarm, shard)};
}

Result<ClusterReport> cluster_remove_shard(const CommandLine& line, const Config& config) {
  const auto shard = static_cast<std::int64_t>(line.arguments.natural("shard"));
  const Status removed = cluster::remove_shard(config.cluster, shard, line.arguments.flag("force"));
  if (!removed) return std::unexpected(removed.error());
  return ClusterReport{
      Json::object({{"shard", shard}, {"removed", true}}),
      fmt::format("removed shard {0}; start nodes with --cluster-shards {0} or less\n", shard)};
}

Result<ClusterReport> cluster_import(const CommandLine& line, const Config& config,
                                     const StoreKeyPtr& key) {
  const auto imported =
      cluster::import_store(config.cluster, key, expand_home(line.arguments.text("store")),
                            line.arguments.flag("plain") ? nullptr : key);
  if (!imported) return std::unexpected(imported.error());
  return ClusterReport{Json::object({{"shard", imported->shard}, {"swarms", imported->swarms}}),
                       fmt::format("imported {} as shard {}\n", counted(imported->swarms, "swarm"),
                                   imported->shard)};
}

Result<ClusterReport> cluster_snapshot(const CommandLine& line, const Config& config,
                                       const StoreKeyPtr& key) {
  const std::string file = line.arguments.text("file");
  if (file == "-") return failed(Code::kRejected, "a shard's snapshot must be saved to a file");
  if (!line.arguments.has("shard")) {
    const Result<cluster::ClusterStatus> status = cluster::read_status(config.cluster);
    if (!status) return std::unexpected(status.error());
    if (const std::size_t count = status->view.shards.size(); count > 1)
      return failed(Code::kRejected,
                    fmt::format("the cluster has {} shards; choose one with --shard", count));
  }
  const auto shard = static_cast<std::int64_t>(line.arguments.natural("shard"));
  const SnapshotStamp stamp{WAGGLE_VERSION, SystemClock().now().wall_millis};
  const auto saved =
      cluster::save_shard(config.cluster, {shard, key, file, line.arguments.flag("force"), stamp});
  if (!saved) return std::unexpected(saved.error());
  // A swarm that has moved away leaves an empty row.
  const auto swarms = static_cast<std::size_t>(std::ranges::count_if(
      saved->head.swarms, [](const SnapshotSwarm& swarm) { return swarm.head.value() > 0; }));
  return ClusterReport{
      Json::object({{"file", file}, {"shard", shard}, {"bytes", saved->bytes}, {"swarms", swarms}}),
      fmt::format("saved shard {} to {}: {}, {}\n", shard, file, size_text(saved->bytes),
                  counted(swarms, "swarm"))};
}

Result<ClusterReport> run_cluster_verb(const CommandLine& line, const Config& config) {
  if (line.verb == Verb::kClusterStatus) return cluster_status(config);
  if (line.verb == Verb::kClusterDrain) return cluster_drain(line, config);
  if (line.verb == Verb::kClusterMove) return cluster_move(line, config);
  if (line.verb == Verb::kClusterRemoveShard) return cluster_remove_shard(line, config);
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return std::unexpected(key.error());
  return line.verb == Verb::kClusterImport ? cluster_import(line, config, *key)
                                           : cluster_snapshot(line, config, *key);
}

}  // namespace

int cluster_command(const CommandLine& line, const Config& config) {
  if (config.cluster.database.empty())
    return fail_usage("name the cluster's database with --cluster CONNINFO or WAGGLE_CLUSTER",
                      line.json);
  if (line.verb == Verb::kClusterMove && !line.arguments.flag("cancel") &&
      !(line.arguments.has("name") && line.arguments.has("shard")))
    return fail_usage("name the swarm and its target: waggle cluster move SWARM --shard N",
                      line.json);
  const Result<ClusterReport> report = run_cluster_verb(line, config);
  if (!report) return fail(report.error(), line.json);
  return (line.json ? print_json(report->json) : print(report->text)) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
