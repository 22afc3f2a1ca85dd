#include "cluster/directory.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "cluster/postgres/catalog.h"
#include "protocol/sessions/shard_name.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr std::size_t kMaxLookups = 1'024;
constexpr std::size_t kMaxPeeks = 256;
constexpr std::size_t kMaxCachedLookups = 100'000;
constexpr std::chrono::milliseconds kUnplacedLifetime{250};  // also that of an error
constexpr std::chrono::milliseconds kRefreshLiveAfter{1'000};
constexpr std::chrono::milliseconds kConnectionCheckInterval{500};

std::int64_t generation_of(const ClusterView& view) {
  return view.shards.empty() ? 0 : view.shards.front().generation;
}

}  // namespace

Directory::Directory(const DatabaseAddress& database, Millis max_age, OnError on_error)
    : database_(database),
      max_age_(max_age),
      on_error_(std::move(on_error)),
      viewed_at_(monotonic_now()),
      thread_([this](const std::stop_token& stop) { look_up_placements(stop); }) {}

void Directory::update(Result<ClusterView> view) {
  const MutexLock lock(mutex_);
  // Placements may be among the writes that a failing database loses. Imports and moves change
  // them.
  if (!view || generation_of(*view) != generation_of(*view_) ||
      view->shards.size() != view_->shards.size() || view->move.id != view_->move.id ||
      view->move.active() != view_->move.active()) {
    lookups_.clear();
    if (view) outdated_before_ = std::chrono::steady_clock::now();
  }
  if (!view) {
    connected_ = {};  // unknown until the database is back
    last_read_ = std::unexpected(view.error());
    return;
  }
  view_ = std::make_shared<const ClusterView>(std::move(*view));
  viewed_at_ = monotonic_now();
  last_read_ = {};
}

std::shared_ptr<const ClusterView> Directory::view() const {
  const MutexLock lock(mutex_);
  return view_;
}

Status Directory::check_database() const {
  const MutexLock lock(mutex_);
  if (!last_read_ || monotonic_now() - viewed_at_ < max_age_) return last_read_;
  return failed(Code::kUnavailable, "cannot use the database: it does not answer");
}

Status Directory::check_lookups() const {
  const Status database = check_database();
  const MutexLock lock(mutex_);
  return database ? connected_ : database;
}

std::optional<Result<Placement>> Directory::route(const SwarmId& swarm, Millis wait) {
  if (const std::optional<std::int64_t> shard = shard_named(swarm)) return Placement{*shard};
  const Moment now = std::chrono::steady_clock::now();
  MutexLock lock(mutex_);
  const auto usable = [&]() WAGGLE_REQUIRES(mutex_) {
    const auto found = lookups_.find(swarm);
    if (found == lookups_.end()) return false;
    const auto& [result, began, ended] = found->second;
    return (result && result->live) || now - ended < kUnplacedLifetime;
  };
  if (!usable() || now - lookups_.at(swarm).ended > kRefreshLiveAfter) request(swarm);
  if (wait.count > 0) changed_.wait_for(lock, std::chrono::milliseconds(wait.count), usable);
  if (!usable()) return std::nullopt;
  return lookups_.at(swarm).result;
}

std::optional<Result<Placement>> Directory::verify(const SwarmId& swarm, Moment moment) {
  if (const std::optional<std::int64_t> shard = shard_named(swarm)) return Placement{*shard};
  const MutexLock lock(mutex_);
  const auto found = lookups_.find(swarm);
  if (found != lookups_.end() && found->second.began > moment) return found->second.result;
  request(swarm);
  return std::nullopt;
}

// Nothing is cached, so the time that this takes does not show which names clients use.
std::optional<std::int64_t> Directory::peek(const SwarmId& swarm, Millis wait) {
  if (const std::optional<std::int64_t> shard = shard_named(swarm)) return shard;
  const Moment deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(wait.count);
  MutexLock lock(mutex_);
  if (peeks_.size() >= kMaxPeeks) return std::nullopt;
  peeks_.push_back({swarm, deadline, {}});
  auto shard = peeks_.back().shard.get_future();
  changed_.notify_all();
  lock.unlock();
  return shard.wait_until(deadline) == std::future_status::ready ? shard.get() : std::nullopt;
}

void Directory::answer_next_peek() {
  MutexLock lock(mutex_);
  if (peeks_.empty()) return;
  Peek next = std::move(peeks_.front());
  peeks_.pop_front();
  lock.unlock();
  std::optional<std::int64_t> shard;
  if (std::chrono::steady_clock::now() < next.deadline)
    if (const Result<std::int64_t> found = Catalog(database_).peek(next.swarm)) shard = *found;
  next.shard.set_value(shard);
}

void Directory::request(const SwarmId& swarm) {
  if (wanted_.size() < kMaxLookups && wanted_.insert(swarm).second) changed_.notify_all();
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

void Directory::keep_connected() {
  if (view()->shards.empty() || !check_database()) return;
  Status connected = to_status(database_.query("SELECT 1"));
  const MutexLock lock(mutex_);
  if (last_read_) connected_ = std::move(connected);
}

void Directory::look_up_placements(const std::stop_token& stop) {
  database_.abandon_on(stop);
  for (Moment next_check; !stop.stop_requested();) {
    if (std::chrono::steady_clock::now() >= next_check) {
      keep_connected();
      next_check = std::chrono::steady_clock::now() + kConnectionCheckInterval;
    }
    MutexLock lock(mutex_);
    changed_.wait_until(lock, stop, next_check, [this]() WAGGLE_REQUIRES(mutex_) {
      return !wanted_.empty() || !peeks_.empty();
    });
    const std::set<SwarmId> swarms = wanted_;
    lock.unlock();
    for (const SwarmId& swarm : swarms)
      if (!stop.stop_requested()) look_up(swarm);
    answer_next_peek();
  }
}

void Directory::look_up(const SwarmId& swarm) {
  const Moment began = std::chrono::steady_clock::now();
  Result<Placement> result = Catalog(database_).locate(swarm);
  if (!result) {
    const std::string cause = result.error().text;
    result.error().text = fmt::format("cannot look up swarm '{}': {}", swarm.value(), cause);
    if (std::exchange(last_error_, cause) != cause && on_error_) on_error_(result.error().text);
  }
  const MutexLock lock(mutex_);
  if (began < outdated_before_) return;  // it is still wanted
  if (lookups_.size() >= kMaxCachedLookups) lookups_.clear();
  lookups_.insert_or_assign(swarm,
                            Lookup{std::move(result), began, std::chrono::steady_clock::now()});
  wanted_.erase(swarm);
  changed_.notify_all();
}

}  // namespace waggle::cluster
