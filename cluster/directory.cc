#include "cluster/directory.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "cluster/postgres/catalog.h"
#include "cluster/sleep.h"
#include "io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr std::size_t kMaxLookups = 1'024;
constexpr Millis kLookupRetry{100};

std::int64_t generation_of(const ClusterView& view) {
  return view.shards.empty() ? 0 : view.shards.front().generation;
}

}  // namespace

Directory::Directory(const DatabaseAddress& database, Millis max_age)
    : database_(database),
      max_age_(max_age),
      viewed_at_(monotonic_now()),
      thread_([this](const std::stop_token& stop) { look_up_placements(stop); }) {}

void Directory::update(Result<ClusterView> view) {
  const std::lock_guard lock(mutex_);
  // Placements may be among the writes that a failing database loses.
  if (!view || generation_of(*view) != generation_of(*view_)) placements_.clear();
  if (!view) {
    last_read_ = std::unexpected(view.error());
    return;
  }
  view_ = std::make_shared<const ClusterView>(std::move(*view));
  viewed_at_ = monotonic_now();
  last_read_ = {};
}

std::shared_ptr<const ClusterView> Directory::view() const {
  const std::lock_guard lock(mutex_);
  return view_;
}

Status Directory::check_database() const {
  const std::lock_guard lock(mutex_);
  if (!last_read_ || monotonic_now() - viewed_at_ < max_age_) return last_read_;
  return failed(Code::kUnavailable, "cannot use the database: it does not answer");
}

std::optional<std::int64_t> Directory::shard_of(const SwarmId& swarm, Millis wait) {
  std::unique_lock lock(mutex_);
  const auto known = [&] { return placements_.contains(swarm); };
  if (!known() && wanted_.size() < kMaxLookups && wanted_.insert(swarm).second)
    changed_.notify_all();
  if (wait.count > 0) changed_.wait_for(lock, std::chrono::milliseconds(wait.count), known);
  if (!known()) return std::nullopt;
  return placements_.at(swarm);
}

void Directory::remember(const SwarmId& swarm, std::int64_t shard) {
  const std::lock_guard lock(mutex_);
  if (std::ssize(placements_) >= kMaxPlacements) placements_.clear();
  placements_[swarm] = shard;
  wanted_.erase(swarm);
  changed_.notify_all();
}

Result<ShardRow> Directory::find_owner(std::int64_t shard) const {
  const std::shared_ptr<const ClusterView> current = view();
  if (const ShardRow* row = current->find_shard(shard)) {
    if (row->served()) return *row;
    if (!row->loss.empty()) return failed(Code::kUnavailable, row->loss);
  }
  return failed(
      Code::kUnavailable,
      fmt::format("shard {} is waiting for an owner; see `waggle cluster status`", shard));
}

void Directory::look_up_placements(const std::stop_token& stop) {
  database_.abandon_on(stop);
  while (!stop.stop_requested()) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, stop, [this] { return !wanted_.empty(); });
    const std::set<SwarmId> swarms = wanted_;
    lock.unlock();
    for (const SwarmId& swarm : swarms) {
      if (const Result<std::int64_t> shard = Catalog(database_).place(swarm))
        remember(swarm, *shard);
      else
        sleep_for(kLookupRetry, stop);
    }
  }
}

}  // namespace waggle::cluster
