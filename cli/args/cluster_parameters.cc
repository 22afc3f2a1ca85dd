#include "cli/args/cluster_parameters.h"

namespace waggle::cli {
namespace {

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
       "Stop requiring the keys or access rules that this node lacks "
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
      {Verb::kClusterStatus, "cluster status", "Show the shards, nodes, roles and lag", {database}},
      {Verb::kClusterDrain,
       "cluster drain",
       "Move a node's shards to other nodes",
       {Parameter{"node", kString, "NODE", "Node name"}.required(),
        {"cancel", kFlag, "--cancel", "Let the node take shards again"},
        database},
       "Waits until other nodes serve the shards, for at most --timeout [60s].\n"
       "Until it restarts, the node takes a shard only if no other node does."},
      {Verb::kClusterMove,
       "cluster move",
       "Move a swarm to another shard",
       {{"name", kString, "SWARM", "Swarm to move"},
        {"shard", kNatural, "--shard N", "Target shard"},
        {"cancel", kFlag, "--cancel", "Stop the move that is under way"},
        database},
       "The swarm keeps its history, cursors and claims. It is copied while it serves, and then\n"
       "both shards pause briefly, as in a takeover. Waits for at most --timeout [60s]. The move\n"
       "goes on without the command; run it again to keep waiting."},
      {Verb::kClusterRemoveShard,
       "cluster remove-shard",
       "Remove the last shard if it is empty",
       {Parameter{"shard", kNatural, "N", "Number of the last shard"}.required(),
        {"force", kFlag, "--force", "Forget the names of its deleted and scheduled swarms"},
        database},
       "Lower --cluster-shards as well, or the next node that starts adds the shard again."},
      {Verb::kClusterImport,
       "cluster import",
       "Copy a stopped coordinator's store into a new shard",
       {Parameter{"store", kString, "--store DIR", "The coordinator's data directory"}.required(),
        {"plain", kFlag, "--plain", "The store is not encrypted, even though --store-key is given"},
        key,
        database,
        single_database_parameter()},
       "Creates the cluster if necessary. The store is not changed. Its swarms keep their\n"
       "revisions and history, and the cluster must have no swarms of the same names."},
      {Verb::kClusterSnapshot,
       "cluster snapshot",
       "Save a snapshot of one shard",
       {Parameter{"file", kString, "FILE", "File to write"}.required(),
        {"shard", kNatural, "--shard N", "Shard to save; required if there are several"},
        {"force", kFlag, "--force", "Overwrite an existing file"},
        key,
        database,
        single_database_parameter()},
       "Uses only the database, so no node has to be running. Fails unless a replica confirms\n"
       "that the server is the current primary; --cluster-single-database skips that check.\n"
       "`waggle snapshot restore` turns the file into a single coordinator's store."},
  };
}

}  // namespace waggle::cli
