// Moves swarms between shards, and removes empty shards.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "cluster/admin.h"
#include "cluster/postgres/catalog.h"
#include "cluster/postgres/migration.h"
#include "cluster/postgres/move_record.h"
#include "cluster/postgres/schema.h"
#include "cluster/recovery_wait.h"
#include "protocol/sessions/shard_name.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kMovePoll{100};

struct Layout {
  ClusterView view;
  std::map<SwarmId, Placement> placements;

  [[nodiscard]] std::optional<std::int64_t> shard_of(const SwarmId& swarm) const {
    const auto found = placements.find(swarm);
    if (found == placements.end() || !found->second.live) return std::nullopt;
    return found->second.shard;
  }
  [[nodiscard]] std::vector<SwarmId> swarms_of(std::int64_t shard) const {
    std::vector<SwarmId> swarms;
    for (const auto& [swarm, placement] : placements)
      if (placement.live && placement.shard == shard) swarms.push_back(swarm);
    return swarms;
  }
};

Result<DatabaseAddress> find_current_cluster(const ClusterOptions& options) {
  const Result<ClusterIdentity> identity = find_cluster(options);
  if (!identity) return std::unexpected(identity.error());
  if (identity->schema_version < kSchemaVersion)
    return failed(Code::kRejected,
                  "the cluster's schema is from an earlier Waggle; upgrade all nodes first");
  return identity->address;
}

Result<Layout> read_layout(Connection& database) {
  Catalog catalog(database);
  Result<ClusterView> view = catalog.read_view();
  if (!view) return std::unexpected(view.error());
  auto placements = catalog.read_placements();
  if (!placements) return std::unexpected(placements.error());
  return Layout{*std::move(view), *std::move(placements)};
}

Status check_may_change(const ClusterView& view, std::int64_t shard) {
  if (view.find_shard(shard) == nullptr)
    return failed(Code::kNotFound,
                  fmt::format("the cluster has no shard {}; see `waggle cluster status`", shard));
  if (view.move.active())
    return failed(Code::kConflict,
                  fmt::format("swarm '{}' is moving to shard {}; wait for that, or stop it with "
                              "`waggle cluster move --cancel`",
                              view.move.swarm, view.move.target));
  return {};
}

Status check_may_move(const Layout& layout, const MoveRow& move) {
  if (Status allowed = check_may_change(layout.view, move.target); !allowed) return allowed;
  if (layout.swarms_of(move.target).size() >= limits::kSwarms)
    return failed(Code::kRejected, fmt::format("shard {} is full: it has the limit of {} swarms",
                                               move.target, limits::kSwarms));
  for (const std::int64_t shard : {move.source, move.target})
    if (const ShardRow* row = layout.view.find_shard(shard); row == nullptr || !row->served())
      return failed(Code::kUnavailable,
                    fmt::format("shard {} has no owner; see `waggle cluster status`", shard));
  const NodeRow* const owner = layout.view.find_node(layout.view.find_shard(move.target)->node);
  if (owner == nullptr) return {};
  for (const auto& [shard, replica] : owner->replicas)
    if ((shard == move.source || shard == move.target) && !replica.problem.empty())
      return failed(Code::kUnavailable,
                    fmt::format("node '{}', which owns shard {}, has a problem with shard {}: {}",
                                owner->name, move.target, shard, replica.problem));
  return {};
}

// Returns the move to wait for. It is not active if the swarm is on the target already.
Result<MoveRow> start_move(Connection& database, const SwarmId& swarm, std::int64_t target) {
  const Result<Layout> layout = read_layout(database);
  if (!layout) return std::unexpected(layout.error());
  const MoveRow& latest = layout->view.move;
  if (latest.active() && latest.swarm == swarm.value() && latest.target == target) return latest;
  const std::optional<std::int64_t> source = layout->shard_of(swarm);
  if (!source)
    return failed(Code::kNotFound,
                  fmt::format("the cluster has no swarm '{}'; see `waggle cluster status --json`",
                              swarm.value()));
  MoveRow move{latest.id + 1, swarm.value(), *source, target, MoveState::kDone};
  if (*source == target && !(latest.active() && latest.swarm == swarm.value())) return move;
  if (const Status allowed = check_may_move(*layout, move); !allowed)
    return std::unexpected(allowed.error());
  const Result<bool> started = MoveRecord(database).start(move);
  if (!started) return std::unexpected(started.error());
  if (!*started) return failed(Code::kConflict, "the cluster changed meanwhile; try again");
  move.state = MoveState::kCopying;
  return move;
}

// Whether both shards serve again after the move. Fails if the move has failed.
Result<bool> has_finished(Connection& database, const MoveRow& move) {
  const Result<ClusterView> view = Catalog(database).read_view();
  if (!view) return std::unexpected(unconfirmed(view.error()));
  const MoveRow& latest = view->move;
  if (latest.id == move.id && latest.active()) return false;
  if (latest.id == move.id && latest.state == MoveState::kFailed)
    return failed(Code::kUnavailable,
                  fmt::format("swarm '{}' was not moved: {}", move.swarm, latest.problem));
  if (latest.id != move.id) {
    const Result<Layout> layout = read_layout(database);
    if (!layout) return std::unexpected(unconfirmed(layout.error()));
    if (layout->shard_of(SwarmId(move.swarm)) != move.target)
      return failed(Code::kUnavailable, fmt::format("swarm '{}' is not on shard {}; try again",
                                                    move.swarm, move.target));
  }
  return std::ranges::all_of(view->shards, [&](const ShardRow& shard) {
    return shard.served() || (shard.id != move.source && shard.id != move.target);
  });
}

Status check_may_remove(const Layout& layout, std::int64_t shard, bool force) {
  if (Status allowed = check_may_change(layout.view, shard); !allowed) return allowed;
  if (layout.view.shards.size() == 1)
    return failed(Code::kRejected, "a cluster needs at least one shard");
  if (const std::int64_t last = layout.view.shards.back().id; shard != last)
    return failed(Code::kRejected,
                  fmt::format("shards are numbered without gaps, so only the last one can be "
                              "removed; move the swarms of shard {} elsewhere and remove that",
                              last));
  if (const std::vector<SwarmId> swarms = layout.swarms_of(shard); !swarms.empty())
    return failed(Code::kConflict,
                  fmt::format("shard {} is not empty (swarms: {}, including '{}'); move them with "
                              "`waggle cluster move`",
                              shard, swarms.size(), swarms.front().value()));
  for (const auto& [swarm, placement] : layout.placements)
    if (placement.shard == shard && !placement.reserved && !force)
      return failed(Code::kConflict,
                    fmt::format("shard {} still holds the name '{}' of a deleted or scheduled "
                                "swarm. With --force, such a swarm starts from its first revision "
                                "when it is created again",
                                shard, swarm.value()));
  return {};
}

}  // namespace

Result<std::int64_t> move_swarm(const ClusterOptions& options, const SwarmId& swarm,
                                std::int64_t target, Millis timeout) {
  const Instant deadline = monotonic_now() + timeout;
  if (const Status valid = check_swarm_id(swarm.value()); !valid)
    return std::unexpected(valid.error());
  if (shard_named(swarm))
    return failed(Code::kRejected, fmt::format("the swarm name '{}' is reserved", swarm.value()));
  const Result<DatabaseAddress> address = find_current_cluster(options);
  if (!address) return std::unexpected(address.error());
  Connection database(*address, Connection::Notifications::kListen);
  if (const Status up = await_recovery(database, *address->dialer, deadline); !up)
    return std::unexpected(up.error());
  const Result<MoveRow> move = start_move(database, swarm, target);
  if (!move) return std::unexpected(move.error());
  while (move->active()) {
    const Result<bool> finished = has_finished(database, *move);
    if (!finished) return std::unexpected(finished.error());
    if (*finished) break;
    if (monotonic_now() >= deadline)
      return failed(Code::kTimeout,
                    fmt::format("swarm '{}' is still moving to shard {}; run the command again to "
                                "wait, or `waggle cluster move --cancel`",
                                swarm.value(), target));
    database.await_notification(kMovePoll);
  }
  return move->source;
}

Result<MoveRow> cancel_move(const ClusterOptions& options, const std::string& swarm) {
  const Result<DatabaseAddress> address = find_current_cluster(options);
  if (!address) return std::unexpected(address.error());
  Connection database(*address);
  MoveRecord record(database);
  Result<MoveRow> move = record.read();
  if (!move) return move;
  if (!move->active() || (!swarm.empty() && move->swarm != swarm))
    return failed(Code::kNotFound, swarm.empty() ? std::string("no swarm is moving")
                                                 : fmt::format("swarm '{}' is not moving", swarm));
  if (const Status cancelled = record.set_failed(*move, "the move was cancelled"); !cancelled)
    return std::unexpected(cancelled.error());
  Result<MoveRow> outcome = record.read();
  if (!outcome) return std::unexpected(unconfirmed(outcome.error()));
  if (outcome->id == move->id && outcome->state == MoveState::kFailed) return outcome;
  return failed(Code::kConflict,
                fmt::format("the move of swarm '{}' has ended already", move->swarm));
}

Status remove_shard(const ClusterOptions& options, std::int64_t shard, bool force) {
  const Result<DatabaseAddress> address = find_current_cluster(options);
  if (!address) return std::unexpected(address.error());
  Connection database(*address);
  const Result<Layout> layout = read_layout(database);
  if (!layout) return std::unexpected(layout.error());
  if (Status allowed = check_may_remove(*layout, shard, force); !allowed) return allowed;
  const Result<bool> removed = Catalog(database).remove_shard(shard, force);
  if (!removed) return std::unexpected(removed.error());
  if (!*removed) return failed(Code::kConflict, "the cluster changed meanwhile; try again");
  return {};
}

}  // namespace waggle::cluster
