#include "runtime/monitoring/monitor_sample.h"

#include <map>
#include <utility>

#include "protocol/messages/rounds.h"

namespace waggle {
namespace {

struct CounterMetric {
  const char* counter;
  std::string_view name;  // a gauge unless it ends in "_total"
  const char* help;
};

// These are exported from the start, so that rate() sees their first increase.
constexpr CounterMetric kEventMetrics[] = {
    {"access_denied", "waggle_access_denied_total", "Requests denied by access rules."},
    {"conflicts_parked", "waggle_conflicts_parked_total", "Conflicts left to a person."},
    {"conflicts_settled", "waggle_conflicts_settled_total", "Parked conflicts that were settled."},
    {"receipts", "waggle_receipts_total", "Conflict and round decisions recorded in receipts."},
    {"data_inconsistencies", "waggle_inconsistencies_total", "Replica mismatches found by rounds."},
    {"delta_resets", "waggle_delta_resets_total", "Catch-ups that needed a full snapshot."},
    {"entity_updates", "waggle_presence_updates_total", "Presence entity updates."},
    {"entity_queries", "waggle_presence_queries_total", "Presence queries."},
    {"anonymizer_failures", "waggle_presence_anonymizer_failures_total",
     "Presence updates withheld because an anonymizer failed."},
    {"leases_expired", "waggle_sessions_expired_total", "Sessions ended by missed heartbeats."},
    {"rounds_incomplete", "waggle_rounds_incomplete_total",
     "Rounds that ended with missing answers."},
    {"rounds_timed_out", "waggle_rounds_timed_out_total",
     "Rounds that waited for a missing answer until their timeout."},
    {"tasks_added", "waggle_tasks_added_total", "Tasks added."},
    {"tasks_done", "waggle_tasks_done_total", "Tasks completed."},
    {"tasks_failed", "waggle_tasks_retried_total", "Failed task attempts that will be retried."},
    {"tasks_throttled", "waggle_tasks_throttled_total", "Attempts whose worker was throttled."},
};

constexpr CounterMetric kMeasuredMetrics[] = {
    {"writable", "waggle_writable", "1 if writes are accepted."},
    {"connections", "waggle_connections", "Open ZeroMQ connections."},
    {"relays", "waggle_relays", "Connected relays."},
    {"relays_full", "waggle_relays_full",
     "Relays that lacked room for a client in the last minute."},
    {"relays_lost", "waggle_relays_lost", "Relays lost with agents in the last ten minutes."},
    {"transport_bytes_in", "waggle_transport_bytes_in_total", "Bytes received over ZeroMQ."},
    {"transport_bytes_out", "waggle_transport_bytes_out_total", "Bytes sent to individual peers."},
    {"transport_broadcast_bytes", "waggle_transport_broadcast_bytes_total",
     "Bytes broadcast, counted once for all subscribers."},
    {"transport_bytes_queued", "waggle_transport_queued_bytes", "Bytes waiting for slow peers."},
    {"transport_dropped", "waggle_transport_dropped_frames_total",
     "Frames that could not be sent."},
    {"store_commits", "waggle_store_commits_total", "Batches written to the store."},
    {"store_bytes_committed", "waggle_store_written_bytes_total", "Bytes written to the store."},
    {"store_file_bytes", "waggle_store_file_bytes", "Size of the store's table and blob files."},
    {"store_log_bytes", "waggle_store_log_bytes", "Size of the operation log."},
    {"store_memory_bytes", "waggle_store_memory_bytes", "Size of the store's write buffers."},
    {"store_pending_compaction_bytes", "waggle_store_pending_compaction_bytes",
     "Estimated bytes awaiting compaction."},
    {"disk_free_bytes", "waggle_disk_free_bytes", "Free space for the data directory."},
    {"disk_reserve_bytes", "waggle_disk_reserve_bytes", "Free space below which writes stop."},
    {"state_bytes_limit", "waggle_state_limit_bytes", "Maximum size of one swarm's state."},
    {"detached_bytes_limit", "waggle_detached_limit_bytes",
     "Maximum size of one swarm's detached values."},
    {"memory_resident_bytes", "waggle_resident_memory_bytes", "Resident memory of the process."},
    {"memory_used_bytes", "waggle_memory_used_bytes", "Memory that counts against the budget."},
    {"memory_budget_bytes", "waggle_memory_budget_bytes",
     "Memory at which the state stops growing."},
};

void add_counter_metrics(const MonitorSample& sample, MetricSet& out) {
  StatusCounters events = sample.events;
  for (const CounterMetric& metric : kEventMetrics) {
    out.counter(metric.name, metric.help, events[metric.counter]);
    events.erase(metric.counter);
  }
  for (const auto& [event, count] : events)
    out.counter("waggle_events_total", "Other coordinator events.", count, {{"event", event}});
  for (const CounterMetric& metric : kMeasuredMetrics) {
    const auto found = sample.measured.find(metric.counter);
    if (found == sample.measured.end()) continue;
    out.add(metric.name.ends_with("_total") ? MetricType::kCounter : MetricType::kGauge,
            metric.name, metric.help, {{}, static_cast<double>(found->second)});
  }
}

void add_traffic_metrics(TrafficTotals traffic, MetricSet& out) {
  out.histogram("waggle_commit_duration_seconds",
                "Time from reading a batch of writes to acknowledging it.", traffic.commits);
  out.histogram("waggle_catch_up_duration_seconds",
                "Time from an agent's first delta request to its last chunk.", traffic.catch_ups);
  out.counter("waggle_delta_sent_bytes_total", "Uncompressed size of the records in catch-ups.",
              traffic.delta_sent_bytes);
  out.counter("waggle_delta_saved_bytes_total",
              "Estimated bytes that catch-ups saved over full snapshots.",
              traffic.delta_saved_bytes);
  for (int number = 0; number <= static_cast<int>(Code::kInternal); ++number) {
    const auto code = static_cast<Code>(number);
    const MetricLabels labels{{"code", std::string(to_text(code))}};
    out.counter("waggle_writes_total", "Write results.", traffic.writes[code], labels);
    if (exit_code(code) != 0)
      out.counter("waggle_errors_total", "Other failed requests.", traffic.errors[code], labels);
  }
}

void add_swarm_metrics(const SwarmGauges& swarm, MetricSet& out) {
  MetricSet own;
  own.gauge("waggle_revision", "Latest revision.", swarm.revision);
  own.gauge("waggle_keys", "Live keys.", swarm.keys);
  own.gauge("waggle_tombstones", "Deletions kept for delta sync.", swarm.tombstones);
  own.gauge("waggle_state_bytes", "Size of the state.", swarm.state_bytes);
  own.gauge("waggle_detached_bytes", "Size of the detached values and unfinished uploads.",
            swarm.detached_bytes);
  own.gauge("waggle_ephemeral_keys", "Ephemeral keys.", swarm.ephemeral_keys);
  own.gauge("waggle_claims", "Held claims, including running tasks.", swarm.claims);
  own.gauge("waggle_parked_conflicts", "Conflicts awaiting a person.", swarm.parked_conflicts);
  own.gauge("waggle_open_rounds", "Sync rounds in progress.", swarm.open_rounds);
  own.gauge("waggle_tasks", "Unfinished tasks.", swarm.open_tasks, {{"state", "open"}});
  own.gauge("waggle_tasks", "Unfinished tasks.", swarm.dead_tasks, {{"state", "dead"}});
  own.gauge("waggle_presence_entities", "Presence entities.", swarm.entities);
  own.gauge("waggle_agent_lag_max_revisions", "Largest lag of an agent at its last heartbeat.",
            swarm.lag_max);
  for (std::size_t health = 0; health < swarm.agents.size(); ++health)
    own.gauge("waggle_agents", "Connected and recently lost agents.", swarm.agents[health],
              {{"health", std::string(to_text(static_cast<Health>(health)))}});
  out.merge(own, {{"swarm", swarm.swarm.value()}});
}

void add_schedule_metrics(const ScheduleInfo& info, MetricSet& out) {
  const MetricLabels labels{{"swarm", info.schedule.swarm.value()},
                            {"schedule", info.schedule.name}};
  out.counter("waggle_schedule_runs_total", "Runs of the schedule.", info.runs, labels);
  out.gauge("waggle_schedule_failing", "1 if the last run failed, or it has skipped for an hour.",
            last_run_failed(info), labels);
  out.gauge("waggle_schedule_last_run_timestamp_seconds", "Time of the last run, or 0.",
            static_cast<double>(info.last_wall_millis) / 1000, labels);
}

void add_relay_metrics(const std::vector<RelayInfo>& relays, MetricSet& out) {
  // Two links can have the same labels, for example while a relay reconnects.
  std::map<std::pair<std::string, std::string>, std::uint64_t> agents;
  for (const RelayInfo& relay : relays)
    agents[{relay.name, relay.address}] += relay.lost_wall_millis == 0 ? relay.agents : 0;
  for (const auto& [relay, count] : agents)
    out.gauge("waggle_relay_agents", "Agents and commands behind a relay.", count,
              {{"relay", relay.first}, {"address", relay.second}});
}

}  // namespace

bool last_run_failed(const ScheduleInfo& schedule) {
  if (schedule.stalled) return true;
  return !schedule.paused && !schedule.partly_decided && !schedule.last_outcome.empty() &&
         schedule.last_outcome != to_text(RoundOutcome::kResolved) &&
         schedule.last_outcome != to_text(RoundOutcome::kUnchanged) &&
         schedule.last_outcome != kTaskAdded && schedule.last_outcome != kTaskSkipped;
}

MetricSet metrics_of(const MonitorSample& sample) {
  MetricSet out;
  add_counter_metrics(sample, out);
  add_traffic_metrics(sample.traffic, out);
  add_relay_metrics(sample.relays, out);
  out.histogram("waggle_round_duration_seconds", "Duration of sync rounds.", sample.gauges.rounds);
  for (const SwarmGauges& swarm : sample.gauges.swarms) add_swarm_metrics(swarm, out);
  for (const ScheduleInfo& info : sample.gauges.schedules) add_schedule_metrics(info, out);
  return out;
}

}  // namespace waggle
