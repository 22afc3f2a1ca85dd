#include "runtime/monitoring/monitor.h"

#include <algorithm>
#include <numeric>

#include <fmt/format.h>
#include <unistd.h>

#include "features/mail/limits.h"
#include "memory/rocksdb_store.h"
#include "runtime/io/system_clock.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle {
namespace {

constexpr Millis kRecentWindow{60'000};
constexpr Millis kStuckAfter{30'000};
constexpr std::int64_t kHistoryIntervalMillis = 5'000;
constexpr std::int64_t kHistoryIntervals = 60;

template <typename Map>
std::uint64_t count_or_zero(const Map& counts, const typename Map::key_type& key) {
  const auto found = counts.find(key);
  return found == counts.end() ? 0 : found->second;
}

void add_swarm_totals(const CoordinatorGauges& gauges, StatusCounters& out) {
  std::uint64_t& agents = out["agents"];
  std::uint64_t& conflicts = out["conflicts_open"];
  std::uint64_t& dead_tasks = out["dead_letter_tasks"];
  std::uint64_t& lag = out["agent_lag_max"];
  std::uint64_t& offset = out["agent_clock_offset_ms"];
  std::uint64_t& largest = out["state_bytes_largest"];
  std::uint64_t& detached = out["detached_bytes_largest"];
  std::uint64_t& mail = out["mail_bytes_largest"];
  std::uint64_t healthy = 0;
  for (const SwarmGauges& swarm : gauges.swarms) {
    agents = std::accumulate(swarm.agents.begin(), swarm.agents.end(), agents);
    healthy += swarm.agents[static_cast<std::size_t>(Health::kHealthy)];
    conflicts += swarm.parked_conflicts;
    dead_tasks += swarm.dead_tasks;
    lag = std::max(lag, swarm.lag_max);
    offset = std::max(offset, swarm.clock_offset_millis_max);
    largest = std::max(largest, swarm.state_bytes);
    detached = std::max(detached, swarm.detached_bytes);
    mail = std::max(mail, swarm.mail_bytes);
    if (swarm.entities_without_zone > 0)
      out["entities_without_zone"] += swarm.entities_without_zone;
  }
  out["agents_unhealthy"] = agents - healthy;
  out["writable"] = gauges.writable ? 1 : 0;
  out["schedules"] = gauges.schedules.size();
  out["schedules_failing"] = std::ranges::count_if(gauges.schedules, last_run_failed);
}

void add_storage_resources(const CoordinatorRuntimeOptions& options, StatusCounters& out) {
  out["state_bytes_limit"] = options.core.state_bytes_max;
  // Without a disk, detached values are in memory after all.
  out["detached_bytes_limit"] =
      std::min(options.core.detached_bytes_max,
               options.data.empty() ? options.core.state_bytes_max : UINT64_MAX);
  out["mail_bytes_limit"] = limits::mail_quota(options.core.state_bytes_max);
  if (options.data.empty()) return;
  out["disk_reserve_bytes"] = options.disk_reserve_bytes;
  if (const auto space = free_bytes(options.data)) out["disk_free_bytes"] = *space;
}

}  // namespace

Transport& Monitor::watch(Transport& transport, const Coordinator& core) {
  core_ = &core;
  meter_.attach(transport, core);
  last_progress_ = monotonic_now();
  window_.clear();  // a new core counts from zero
  const MutexLock lock(mutex_);
  latest_.reset();
  history_.clear();
  return meter_;
}

void Monitor::sample(const Host& host, const CoordinatorRuntimeOptions& options,
                     const std::vector<RelayInfo>& relays, std::vector<NamedCount>& counters) {
  meter_.forget_ended_sessions();
  MonitorSample next{SystemClock().now(), core_->gauges(), meter_.totals(), core_->counters(), {}};
  for (const NamedCount& counter : counters) next.measured[counter.name] = counter.count;
  add_swarm_totals(next.gauges, next.measured);
  next.relays = relays;
  if (!options.accept_relays.empty()) {
    next.measured["relays"] = std::ranges::count(relays, 0, &RelayInfo::lost_wall_millis);
    next.measured["relays_lost"] = relays.size() - next.measured["relays"];
    next.measured["relays_full"] = std::ranges::count(relays, true, &RelayInfo::full);
  }
  add_storage_resources(options, next.measured);
  add_recent_counts(next);

  if (host.counters().batches != batches_ || !host.waiting_for_journal())
    last_progress_ = next.time.monotonic;
  batches_ = host.counters().batches;
  next.measured["commit_stalled_seconds"] = (next.time.monotonic - last_progress_).count / 1000;

  counters.clear();
  for (const auto& [name, count] : next.measured) counters.push_back({name, count});
  const MutexLock lock(mutex_);
  latest_ = std::make_shared<const MonitorSample>(std::move(next));
  extend_history(*latest_);
}

void Monitor::extend_history(const MonitorSample& sample) {
  const std::int64_t interval = sample.time.wall_millis / kHistoryIntervalMillis;
  // The wall clock may have been set back.
  history_.erase(history_.upper_bound(interval), history_.end());
  history_.erase(history_.begin(), history_.lower_bound(interval - kHistoryIntervals));
  if (history_.contains(interval)) return;
  MetricSet metrics = metrics_of({sample.time, {}, sample.traffic, {}, sample.measured});
  std::erase_if(metrics.families, [](const auto& family) {
    return family.first != "waggle_commit_duration_seconds" &&
           !family.first.starts_with("waggle_transport_");
  });
  history_[interval] = std::make_shared<const MetricSample>(
      MetricSample{sample.time.wall_millis, std::move(metrics)});
}

void Monitor::add_recent_counts(MonitorSample& sample) {
  const TrafficTotals& traffic = sample.traffic;
  const StatusCounters totals = {
      {"recent_commits", traffic.commits.count},
      {"recent_slow_commits",
       traffic.commits.count - traffic.commits.count_within(kSlowCommitMicros)},
      {"recent_rounds", sample.gauges.rounds.count},
      {"recent_incomplete_rounds", count_or_zero(sample.events, "rounds_incomplete")},
      {"recent_timed_out_rounds", count_or_zero(sample.events, "rounds_timed_out")},
      {"recent_inconsistencies", count_or_zero(sample.events, "data_inconsistencies")},
      {"recent_cursors_beyond_head", count_or_zero(sample.events, "members_beyond_head")},
      {"recent_joins_without_port", count_or_zero(sample.events, "joins_without_port")},
      {"recent_overloads", count_or_zero(traffic.writes, Code::kOverloaded) +
                               count_or_zero(traffic.errors, Code::kOverloaded)}};
  window_.emplace_back(sample.time.monotonic, totals);
  while (sample.time.monotonic - window_.front().first > kRecentWindow) window_.pop_front();
  for (const auto& [name, total] : totals)
    sample.measured[name] = total - window_.front().second.at(name);
}

Observation Monitor::observe() const {
  MutexLock lock(mutex_);
  const std::shared_ptr<const MonitorSample> latest = latest_;
  Observation observation;
  if (!history_.empty()) observation.histories[{}] = history_;
  lock.unlock();

  observation.ready = latest != nullptr;
  if (latest == nullptr) return observation;
  const Millis age = monotonic_now() - latest->time.monotonic;
  observation.live = age < kStuckAfter;
  observation.wall_millis = latest->time.wall_millis;
  observation.metrics = metrics_of(*latest);
  for (const SwarmGauges& swarm : latest->gauges.swarms)
    observation.state_bytes += swarm.state_bytes;
  observation.checks = check_health(latest->measured);
  observation.checks.push_back(
      {"event_loop", "availability", observation.live ? CheckStatus::kOk : CheckStatus::kCritical,
       fmt::format("last sampled {} ms ago", age.count), "Restart the coordinator."});
  return observation;
}

}  // namespace waggle
