#pragma once

// The shards and nodes of a cluster, as read from the database. A view may be out of date. It
// guides routing and balancing, while safety rests on the fence in each write.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"

namespace waggle::cluster {

struct CheckpointInfo {
  std::int64_t id = 0;      // 0: none
  std::int64_t seq = 0;     // the last entry that it includes
  std::int64_t offset = 0;  // ShardPosition::bytes at that entry
  std::int64_t size = 0;
};

struct ShardRow {
  std::int64_t id = 0;
  std::int64_t term = 0;   // rises with each takeover
  std::int64_t owner = 0;  // a random token for the term; 0 once the shard is released
  std::string node{};      // the owner's name; after a release, the successor's, if any
  std::string address{};   // empty until the owner serves
  std::int64_t beat = 0;   // rises with each write of the owner
  Millis lease{};
  bool expired = false;  // by the database's clock

  std::int64_t seq = 0;  // the last entry, which may not be replicated yet
  std::string hash{};
  std::int64_t confirmed = 0;  // entries up to here are known to be replicated
  std::int64_t generation = 0;
  std::string loss{};      // evidence that the database lost writes; blocks takeovers
  std::int64_t floor = 0;  // entries up to here may have been deleted
  CheckpointInfo checkpoint{};

  [[nodiscard]] bool served() const { return !address.empty() && !expired; }
};

enum class ShardRole : std::uint8_t { kCatchingUp, kStandby, kLoading, kOwner };
inline constexpr std::string_view kShardRoleNames[] = {"catching_up", "standby", "loading",
                                                       "owner"};

[[nodiscard]] inline std::string_view role_name(ShardRole role) {
  return kShardRoleNames[static_cast<std::size_t>(role)];
}

// Why a standby that is otherwise healthy is not given a shard. The numbers are stored.
enum class Obstacle : std::uint8_t {
  kNone = 0,
  kMemory = 1,  // it has no room for the shard
  kGuards = 2,  // it lacks settings that are in force; see security.h
};
inline constexpr std::string_view kRoomRemedy =
    "raise coordinator.memory_budget, add a node, or delete keys or swarms";

// What a node reports about its copy of a shard.
struct ReplicaState {
  ShardRole role = ShardRole::kCatchingUp;
  std::int64_t lag = 0;   // confirmed entries that are not applied yet
  std::string problem{};  // makes the shard prefer other nodes
  std::string failing{};  // an owner's failed health check; another node may do no better
  Obstacle obstacle = Obstacle::kNone;   // if that is what `problem` describes
  std::optional<std::uint64_t> bytes{};  // an owner's memory for it
};
using ReplicaStates = std::map<std::int64_t, ReplicaState>;

// How a node was started.
struct NodeSettings {
  std::int64_t security = 0;  // see cluster/security.h
  std::string key{};          // the fingerprint of its coordinator key, if it has one
  bool single_database = false;
};

// What a node has found out by connecting to the ports of all nodes; see port_prober.h.
struct PortFindings {
  std::map<std::string, bool> reached{};  // by address
  std::string blocked{};  // an address of this node that was found unreachable, until it is reached

  bool operator==(const PortFindings&) const = default;
};

// All running nodes have one protocol number and one store format. The defaults stand for a row
// that was stored without them.
struct NodeVersion {
  std::string program = "0.5.0 or earlier";
  std::int64_t protocol = 1;
  std::int64_t format = 0;
};

using Digests = std::map<std::string, std::string>;  // by setting

struct NodeRow {
  std::string name;
  std::string address{};
  bool alive = true;
  bool draining = false;
  ReplicaStates replicas{};
  std::int64_t report = 0;  // changes with each report of the node
  PortFindings ports{};
  Digests digests{};
  NodeVersion version{};

  [[nodiscard]] bool reaches(const std::string& target) const {
    return alive && ports.reached.contains(target) && ports.reached.at(target);
  }
  [[nodiscard]] bool fails_to_reach(const std::string& target) const {
    return alive && ports.reached.contains(target) && !ports.reached.at(target);
  }
  [[nodiscard]] bool has_obstacle(std::int64_t shard, Obstacle obstacle) const {
    return alive && replicas.contains(shard) && replicas.at(shard).obstacle == obstacle;
  }
  // Whether it is ready for a failure of the owner.
  [[nodiscard]] bool can_take(std::int64_t shard) const { return !draining && is_standby(shard); }
  [[nodiscard]] bool is_standby(std::int64_t shard) const {
    const auto replica = replicas.find(shard);
    return alive && replica != replicas.end() && replica->second.role == ShardRole::kStandby &&
           replica->second.problem.empty();
  }
};

// Where a swarm is, or would be created. The states are described in postgres/migration.cc.
struct Placement {
  std::int64_t shard = 0;
  bool live = false;
  std::int64_t assigned = 0;  // when the name was given to this shard, in microseconds
  bool reserved = false;      // only for a few seconds
};

// The steps of a move are described in swarm_mover.h.
enum class MoveState : std::uint8_t { kCopying, kReady, kPaused, kDone, kFailed };
inline constexpr std::string_view kMoveStateNames[] = {"copying", "ready", "paused", "done",
                                                       "failed"};

// A cluster moves one swarm at a time, and remembers the latest move.
struct MoveRow {
  std::int64_t id = 0;  // 0: there has been none
  std::string swarm{};
  std::int64_t source = 0;
  std::int64_t target = 0;
  MoveState state = MoveState::kDone;
  std::int64_t term = 0;  // in which the source paused
  std::int64_t seq = 0;   // its last entry then
  std::string problem{};  // why the move failed

  [[nodiscard]] bool active() const { return state < MoveState::kDone; }
};

struct ClusterView {
  std::vector<ShardRow> shards;  // by id, from 0
  std::vector<NodeRow> nodes;    // by name
  MoveRow move{};                // read before the shards

  [[nodiscard]] const ShardRow* find_shard(std::int64_t id) const {
    for (const ShardRow& shard : shards)
      if (shard.id == id) return &shard;
    return nullptr;
  }
  [[nodiscard]] const NodeRow* find_node(std::string_view name) const {
    for (const NodeRow& node : nodes)
      if (node.name == name) return &node;
    return nullptr;
  }
  [[nodiscard]] std::uint64_t standbys(const ShardRow& shard) const {
    std::uint64_t count = 0;
    for (const NodeRow& node : nodes)
      if (node.name != shard.node && node.can_take(shard.id)) ++count;
    return count;
  }
  // Whether an address of node `owner` can be reached; nothing if that is not known yet. One other
  // node's success is enough. The owner bypasses its firewall, so its own success counts only if no
  // other node is alive.
  [[nodiscard]] std::optional<bool> is_reachable(std::string_view owner,
                                                 const std::string& address) const;
  [[nodiscard]] bool is_cut_off(const ShardRow& shard) const {
    return shard.served() && !is_reachable(shard.node, shard.address).value_or(true);
  }
  // Whether another node is likely to do better than `node`, whose `address` is cut off. A failed
  // probe does not show which end is at fault, and clients may reach both.
  [[nodiscard]] bool has_better_node(const NodeRow& node, const std::string& address) const;
  // Whether the node must leave the shards to others because of its ports.
  [[nodiscard]] bool is_unreachable(std::string_view name) const;
  // Whether a node other than `name` could serve the shard, at least once it has caught up.
  [[nodiscard]] bool has_candidate(std::int64_t shard, std::string_view name) const;
  // Whether the shard is served, and its owner is not to blame for any failed probes.
  [[nodiscard]] bool is_available(const ShardRow& shard) const;
  // What the owner reports about the shard; null unless it is serving.
  [[nodiscard]] const ReplicaState* owner_state(const ShardRow& shard) const;
  // Why clients cannot use the shard, apart from a missing owner. Empty if nothing is known.
  [[nodiscard]] std::string problem_of(const ShardRow& shard) const;
};

[[nodiscard]] std::string unreachable_text(std::string_view address);

}  // namespace waggle::cluster
