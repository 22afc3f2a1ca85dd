#include "cluster/shard_replica.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <tuple>

#include <fmt/format.h>

#include "base/allocator.h"
#include "cluster/catch_up.h"
#include "cluster/postgres/catalog.h"
#include "cluster/sleep.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kFollowInterval{100};
constexpr Millis kFollowRetry{500};
constexpr Millis kFailureMemory{30'000};
// A node that is further behind is not given shards.
constexpr std::int64_t kMaxStandbyLag = 2'000;

}  // namespace

ShardReplica::ShardReplica(const NodeContext& node, std::int64_t shard, AccessRulesPtr rules)
    : node_(node),
      shard_(shard),
      database_(node.database, Connection::Notifications::kListen),
      log_(database_, shard),
      rules_(std::move(rules)) {}

ShardReplica::~ShardReplica() {
  stop();
  if (thread_.joinable()) thread_.join();
  close_copy();
}

void ShardReplica::close_copy() {
  node_.copies->publish(shard_, nullptr);
  copy_.reset();
}

Status ShardReplica::open_copy() {
  if (copy_ && copy_->usable()) return {};
  close_copy();
  auto opened = ShardCopy::open(node_.shard_path(shard_),
                                {node_.database.cluster_id, shard_, node_.store_key},
                                node_.store_key, node_.runtime.history);
  if (!opened) return std::unexpected(opened.error());
  copy_ = std::move(*opened);
  if (const std::string damage = copy_->damage(); !damage.empty())
    node_.alarm(fmt::format("shard {}: {}", shard_, damage));
  node_.copies->publish(shard_, copy_.get());
  return {};
}

void ShardReplica::start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void ShardReplica::run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    database_.abandon_on(stop);
    const Result<ShardRow> row = follow();
    if (stop.stop_requested()) return;
    if (std::exchange(missing_, false)) {
      await_shard(stop);
      continue;
    }
    if (!row) {
      // After an outage the owner gets a whole lease period to come back.
      last_beat_.reset();
      set_role(ShardRole::kCatchingUp, row.error().text);
      sleep_for(kFollowRetry, stop);
      continue;
    }
    if (monotonic_now() >= failure_expires_) failure_.clear();
    std::string problem = failure_.empty() ? takeover_error_ : failure_;
    copy_->retry_failed_work();
    for (const auto& [task, cause] : copy_->failing_tasks())
      problem = TaskFailures::describe(task, cause);
    update_size();
    set_role(ShardRole::kStandby, std::move(problem));
    if (may_take_over(*row)) {
      if (node_.readiness->reserve(shard_, allowance(*row))) {
        take_over(*row, stop);
        node_.readiness->settle(shard_, ShardRole::kStandby);
      } else if (std::exchange(declined_term_, row->term) != row->term) {
        node_.alarm(fmt::format("shard {}: no room to take over; {}", shard_, kRoomRemedy));
      }
    }
    database_.await_notification(kFollowInterval);
  }
}

void ShardReplica::await_shard(const std::stop_token& stop) {
  last_beat_.reset();
  set_role(ShardRole::kCatchingUp);
  const bool removed =
      Catalog(database_).was_removed(shard_, copy_->position().generation).value_or(false);
  // Emptying the copy first is atomic, while a directory could be left half deleted.
  const bool emptied = removed && copy_->clear();
  close_copy();
  database_.close();
  const std::string path = node_.shard_path(shard_);
  std::error_code error;
  if (emptied) std::filesystem::remove_all(path, error);
  if (emptied && !error)
    node_.inform(fmt::format("shard {}: removed from the cluster", shard_));
  else
    node_.alarm(fmt::format("shard {}: no longer in the cluster; '{}' is kept", shard_, path));
  while (sleep_for(kFollowRetry, stop))
    if (node_.directory->view()->find_shard(shard_) != nullptr) return;
}

Result<ShardRow> ShardReplica::follow() {
  if (const Status opened = open_copy(); !opened) return std::unexpected(opened.error());
  Result<ShardRow> row = log_.read_row();
  missing_ = !row && row.error().code == Code::kNotFound;
  if (!row) return row;
  if (!row->loss.empty()) return failed(Code::kStale, row->loss);
  const std::pair beat(row->term, row->beat);
  if (last_beat_ && last_beat_ != beat && row->owner != 0 && row->node != node_.cluster.node)
    followed_owner_ = true;
  if (std::exchange(last_beat_, beat) != beat) unchanged_since_ = monotonic_now();
  if (beat != contested_beat_) takeover_error_.clear();
  applied_ = copy_->position().seq;
  if (row->confirmed - applied_ > kMaxStandbyLag || applied_ < row->floor)
    set_role(ShardRole::kCatchingUp, state().problem);
  const ResetCopy reset = std::bind_front(&NodeContext::set_aside, &node_);
  // An unconfirmed entry could vanish when the database fails over.
  if (const Status current = catch_up(log_, *row, row->confirmed, *copy_, reset); !current)
    return std::unexpected(current.error());
  applied_ = copy_->position().seq;
  return row;
}

// The owner reports the size. Without one, the copy is scanned once.
void ShardReplica::update_size() {
  const std::shared_ptr<const ClusterView> view = node_.directory->view();
  const ShardRow* const row = view->find_shard(shard_);
  const ReplicaState* const owner = row != nullptr ? view->owner_state(*row) : nullptr;
  // Loading the shard reports any damage, and has the copy rebuilt.
  if (owner != nullptr && owner->bytes)
    node_.readiness->set_size(shard_, *owner->bytes);
  else if (!has_size_)
    node_.readiness->set_size(shard_, copy_->measure_state().value_or(0));
  has_size_ = true;
}

// A full shard must come back after a restart or an outage, because only an owner can shrink it.
Readiness::Allowance ShardReplica::allowance(const ShardRow& row) const {
  if (last_term_ != 0 && (row.term == last_term_ || row.owner == last_token_))
    return Readiness::Allowance::kAny;
  return followed_owner_ ? Readiness::Allowance::kBudget : Readiness::Allowance::kLimit;
}

bool ShardReplica::may_take_over(const ShardRow& row) const {
  // Finding its own token means that a takeover was ambiguous, or that a term ended unreleased.
  const bool vacant = row.owner == 0 ? row.node.empty() || row.node == node_.cluster.node
                                     : row.owner == last_token_;
  Millis wait = vacant ? Millis{} : row.lease;
  // A draining or troubled node is the last resort.
  const std::shared_ptr<const ClusterView> view = node_.directory->view();
  const NodeRow* self = view->find_node(node_.cluster.node);
  const ReplicaState own = state();
  if (own.obstacle == Obstacle::kGuards) return false;
  // The room may be set aside for a shard that does not come to use it.
  const bool yields =
      own.obstacle == Obstacle::kMemory && allowance(row) == Readiness::Allowance::kBudget;
  const bool troubled = own.obstacle != Obstacle::kNone
                            ? yields || view->has_candidate(shard_, node_.cluster.node)
                            : !own.problem.empty() && own.problem != takeover_error_;
  const bool defers =
      self != nullptr && self->draining &&
      std::ranges::any_of(view->nodes, [&](const NodeRow& node) { return node.can_take(shard_); });
  // A node that has passed the shard to itself, as after a move, is not competing with others.
  const bool resumes = row.owner == 0 && row.term == last_term_ && row.node == node_.cluster.node;
  if (!resumes && (defers || troubled)) wait = wait + node_.lease() + node_.lease();
  return monotonic_now() - unchanged_since_ >= wait;
}

void ShardReplica::take_over(const ShardRow& seen, const std::stop_token& stop) {
  last_token_ = static_cast<std::int64_t>(random_seed() | 1U);
  const Result<ShardRow> row = log_.take_over(seen, last_token_, node_.cluster.node, node_.lease());
  if (!row) {
    last_beat_.reset();
    contested_beat_ = {seen.term, seen.beat};
    // Losing the race to another node is not an error.
    if (row.error().code != Code::kDenied && !stop.stop_requested())
      takeover_error_ = "cannot take over: " + row.error().text;
    return;
  }
  last_term_ = row->term;
  set_role(ShardRole::kLoading);
  auto owner = std::make_unique<ShardOwner>(node_, *row, database_, *copy_);
  const Status served = serve(*owner, stop);
  if (!served && owner->lease().status()) {
    failure_ = served.error().text;
    failure_expires_ = monotonic_now() + kFailureMemory;
  }
  applied_ = copy_->position().seq;
  MutexLock lock(mutex_);
  owner_ = nullptr;
  state_.role = ShardRole::kCatchingUp;
  // With a hung disk, this thread gets no further than destroying the owner.
  for (const auto& [task, cause] : owner->lease().failures().current()) state_.problem = cause;
  std::string successor = std::exchange(successor_, {});
  lock.unlock();
  // After a move this node loads the shard again.
  const bool resumes = served && owner->finish_move(stop) && !stop.stop_requested();
  if (resumes && successor.empty()) successor = node_.cluster.node;
  owner->lease().release(successor);
  owner.reset();
  (void)release_all_unused_memory();

  if (served)
    node_.inform(fmt::format("shard {}: stopped serving, next owner: {}", shard_,
                             successor.empty() ? "any node" : successor));
  else
    node_.alarm(fmt::format("shard {}: term {} ended: {}", shard_, row->term, served.error().text));
  // If clearing fails, so does the next opening or loading.
  if (!served && served.error().code == Code::kCorrupt) (void)copy_->clear();
  if (!resumes) close_copy();
}

Status ShardReplica::serve(ShardOwner& owner, const std::stop_token& stop) {
  MutexLock lock(mutex_);
  const AccessRulesPtr rules = rules_;
  lock.unlock();
  if (Status loaded = owner.load(rules); !loaded) return loaded;
  node_.readiness->settle(shard_, ShardRole::kOwner);
  lock.lock();
  if (rules_ != rules)
    if (Status changed = owner.runtime().set_access(rules_); !changed) return changed;
  owner_ = &owner;
  state_.role = ShardRole::kOwner;
  lock.unlock();
  const std::stop_callback on_stop(stop, [&owner] {
    owner.runtime().stop();
    if (const Status current = owner.lease().check_current(); !current)
      owner.lease().end(current.error());
  });
  return owner.serve();
}

void ShardReplica::hand_over(std::int64_t term, const std::string& successor) {
  const MutexLock lock(mutex_);
  if (owner_ == nullptr || owner_->lease().fence().term != term) return;
  successor_ = successor;
  owner_->runtime().stop();
}

void ShardReplica::depose_before(std::int64_t term) {
  with_owner([&](ShardOwner& owner) {
    if (owner.lease().fence().term < term)
      owner.lease().end({Code::kDenied, "this node has been deposed"});
  });
}

void ShardReplica::set_access(const AccessRulesPtr& rules) {
  const MutexLock lock(mutex_);
  rules_ = rules;
  // This fails only if the term is ending.
  if (owner_ != nullptr) (void)owner_->runtime().set_access(rules);
}

ReplicaState ShardReplica::state() const {
  const Result<std::uint64_t> space = free_bytes(node_.runtime.data);
  const std::shared_ptr<const ClusterView> view = node_.directory->view();
  const MutexLock lock(mutex_);
  ReplicaState current = state_;
  const ShardRow* const row = view->find_shard(shard_);
  if (row != nullptr && owner_ == nullptr)
    current.lag = std::max<std::int64_t>(row->confirmed - applied_, 0);
  if (current.problem.empty() && space && *space < node_.runtime.disk_reserve_bytes)
    current.problem = "the node's disk is nearly full";
  if (current.problem.empty() && view->is_unreachable(node_.cluster.node))
    current.problem = unreachable_text(view->find_node(node_.cluster.node)->ports.blocked);
  if (current.problem.empty() && current.role == ShardRole::kStandby && row != nullptr)
    std::tie(current.obstacle, current.problem) = node_.readiness->find_obstacle(*view, *row);
  return current;
}

void ShardReplica::set_role(ShardRole role, std::string problem) {
  const MutexLock lock(mutex_);
  if (state_.problem.empty() && !problem.empty())
    node_.alarm(fmt::format("shard {}: {}", shard_, problem));
  else if (role == ShardRole::kStandby && state_.role != ShardRole::kStandby)
    node_.inform(fmt::format("shard {}: standby at entry {}", shard_, copy_->position().seq));
  state_ = {role, 0, std::move(problem)};
}

}  // namespace waggle::cluster
