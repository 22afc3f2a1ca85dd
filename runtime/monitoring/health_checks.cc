#include "runtime/monitoring/health_checks.h"

#include <fmt/format.h>

#include "base/size_text.h"
#include "coordinator/options.h"

namespace waggle {
namespace {

struct HealthRule {
  const char* name;
  const char* category;
  const char* counter;
  const char* reference;  // a second counter to compare with, or null
  bool (*fails)(std::uint64_t value, std::uint64_t reference);
  const char* evidence;  // formats the counter and the reference
  const char* remedy;    // formats kHowToMakeRoom
  CheckStatus severity = CheckStatus::kWarning;
};

template <std::uint64_t kLimit>
bool exceeds(std::uint64_t value, std::uint64_t /*reference*/) {
  return value > kLimit;
}

template <std::uint64_t kPercent>
bool exceeds_percent(std::uint64_t value, std::uint64_t reference) {
  return static_cast<double>(value) * 100 > static_cast<double>(reference) * kPercent;
}

bool below_twice(std::uint64_t value, std::uint64_t reference) {
  return value / 2 < reference;
}

constexpr const char* kWidenPortRange =
    "Widen coordinator.broadcast_ports, or delete unused swarms. The log names the swarms.";

constexpr const char* kFreeDiskSpace =
    "Free disk space, or {}, and then run `waggle compact --history`.";

constexpr HealthRule kHealthRules[] = {
    {"commit_progress", "availability", "commit_stalled_seconds", nullptr, exceeds<10>,
     "current wait for the store: {} s", "Check the disk or database that holds the store.",
     CheckStatus::kCritical},
    {"standbys", "availability", "cluster_standbys", nullptr,
     [](std::uint64_t standbys, std::uint64_t) { return standbys == 0; },
     "nodes ready to take over: {}",
     "Start another node, or give one more memory if `waggle cluster status` shows no room."},
    {"shards", "availability", "cluster_shards_unserved", "cluster_shards", exceeds<0>,
     "shards without an owner: {} of {}", "See `waggle cluster status`."},
    {"broadcast_ports", "availability", "swarms_without_port", nullptr, exceeds<0>,
     "swarms without a broadcast port: {}", kWidenPortRange},
    // Commands and plain HTTP requests need no such port, so only a refused agent is an outage.
    // It is not critical, because an unready server would lose the traffic of all other swarms.
    {"joins", "availability", "recent_joins_without_port", "swarms_without_port",
     [](std::uint64_t refused, std::uint64_t swarms) { return refused > 0 && swarms > 0; },
     "joins refused for lack of a broadcast port in the last minute: {}", kWidenPortRange},
    {"agents", "availability", "agents_unhealthy", "agents", exceeds<0>,
     "agents missing heartbeats: {} of {}",
     "Find them with `waggle agent health`, then check their processes and network."},
    {"relays", "availability", "relays_lost", "relays", exceeds<0>,
     "relays lost in the last ten minutes: {}; connected: {}",
     "Find them with `waggle status`, then restart them or check their network."},
    {"tasks", "availability", "dead_letter_tasks", nullptr, exceeds<0>, "dead tasks: {}",
     "Read the failures with `waggle task show`, then retry or cancel the tasks."},
    {"replicas", "consistency", "recent_inconsistencies", nullptr, exceeds<0>,
     "replica mismatches found in the last minute: {}",
     "Rounds repair replicas. If this recurs, run `waggle doctor` on the agents' stores."},
    {"rollback", "consistency", "recent_cursors_beyond_head", nullptr, exceeds<0>,
     "cursors ahead of the store in the last minute: {}",
     "Check whether the data directory was replaced by an older copy."},
    {"clocks", "consistency", "agent_clock_offset_ms", nullptr, exceeds<5'000>,
     "largest error of an agent's clock: {} ms",
     "Synchronize the machines' clocks. Timestamps are corrected meanwhile."},
    {"store", "consistency", "store_errors", nullptr, exceeds<0>, "failing background tasks: {}",
     "Fix the cause that the coordinator's log names. The tasks are retried."},
    {"conflicts", "consistency", "conflicts_open", nullptr, exceeds<0>, "parked conflicts: {}",
     "Settle them with `waggle conflict ls` and `waggle conflict resolve`."},
    {"schedules", "consistency", "schedules_failing", "schedules", exceeds<0>,
     "schedules that fail, are suspended or keep skipping: {} of {}",
     "See the cause in `waggle schedule ls`."},
    {"timetables", "consistency", "entities_without_zone", nullptr, exceeds<0>,
     "durable entities whose time zone the system lacks: {}",
     "Install tzdata (tzdata-legacy for old names) and restart, or give them other timetables."},
    {"commit_latency", "performance", "recent_slow_commits", "recent_commits", exceeds_percent<5>,
     "commits slower than 250 ms in the last minute: {} of {}",
     "Check disk and CPU load, or move the data directory to a faster disk."},
    {"rounds", "performance", "recent_timed_out_rounds", "recent_rounds", exceeds_percent<10>,
     "rounds that timed out waiting for an answer in the last minute: {} of {}",
     "Run `waggle sync KEY` to see who does not answer, or raise the round timeout."},
    {"lag", "performance", "agent_lag_max", nullptr, exceeds<10'000>,
     "largest agent lag in revisions: {}",
     "Give slow agents more CPU or bandwidth, or subscribe them to fewer keys."},
    {"overload", "performance", "recent_overloads", nullptr, exceeds<0>,
     "requests refused as overloaded in the last minute: {}",
     "Find the sender with `waggle agent ls`; slow it down or raise the [limits] settings. "
     "If `state_size` or `memory` warns too, start there. Agents that catch up on a large state "
     "also cause this for a moment, which needs no action."},
    {"disk", "resources", "disk_free_bytes", "disk_reserve_bytes", below_twice,
     "{} free; writes stop below {}", kFreeDiskSpace},
    {"state_size", "resources", "state_bytes_largest", "state_bytes_limit", exceeds_percent<90>,
     "the largest swarm uses {} of {}", "Raise limits.state_bytes_max, or {}."},
    {"detached_size", "resources", "detached_bytes_largest", "detached_bytes_limit",
     exceeds_percent<90>, "detached values and uploads use {} of a swarm's {}",
     "Raise limits.detached_bytes_max (with --memory also limits.state_bytes_max), or {}."},
    {"mail", "resources", "mail_bytes_largest", "mail_bytes_limit", exceeds_percent<50>,
     "unacknowledged messages use {} of a swarm's {}",
     "Find the mailboxes with `waggle agent ls`; remove departed agents with `waggle agent rm`."},
    {"memory", "resources", "memory_used_bytes", "memory_budget_bytes", exceeds_percent<90>,
     "the process uses {} of {}",
     "Give the process more memory. Or delete swarms, {}, and then run `waggle compact`."},
    {"connections", "resources", "descriptors_used", "descriptors_usable", exceeds_percent<90>,
     "open files: {}; connections are refused at {}", "Raise the open file limit (LimitNOFILE)."},
    {"relay_capacity", "resources", "relays_full", "relays", exceeds<0>,
     "relays that were full in the last minute: {} of {}",
     "Find them with `waggle status`, then raise their open file limit or add relays."},
    {"access_files", "security", kAccessFilesFailing, nullptr, exceeds<0>,
     "files of keys, tokens, access rules or TLS that cannot be loaded: {}",
     "Fix the file that the coordinator's log names. Its last valid contents stay in force.",
     CheckStatus::kCritical},
};

std::string evidence_number(std::string_view counter, std::uint64_t value) {
  return counter.contains("bytes") ? size_text(value) : std::to_string(value);
}

HealthCheck check_writable(bool writable) {
  return {"writable", "availability", writable ? CheckStatus::kOk : CheckStatus::kCritical,
          writable ? "writes are accepted" : "writes are refused",
          fmt::format(kFreeDiskSpace, kHowToMakeRoom)};
}

HealthCheck check_snapshots(const StatusCounters& counters, std::uint64_t interval) {
  HealthCheck check{
      "snapshots", "consistency", CheckStatus::kWarning, "there is no verified snapshot",
      "Find the cause in the server's log, and check the disk of snapshots.directory."};
  if (const auto age = counters.find("snapshot_age_seconds"); age != counters.end()) {
    check.evidence = fmt::format("the last verified snapshot is {} s old; the interval is {} s",
                                 age->second, interval);
    if (age->second <= 2 * interval) check.status = CheckStatus::kOk;
  }
  const auto failures = counters.find("snapshot_failures_in_a_row");
  if (failures != counters.end() && failures->second > 0) {
    check.evidence += fmt::format("; failed attempts: {}", failures->second);
    check.status = CheckStatus::kWarning;
  }
  return check;
}

}  // namespace

std::vector<HealthCheck> check_health(const StatusCounters& counters) {
  std::vector<HealthCheck> checks;
  if (counters.contains("writable")) checks.push_back(check_writable(counters.at("writable") != 0));
  for (const HealthRule& rule : kHealthRules) {
    const auto value = counters.find(rule.counter);
    const auto reference = rule.reference == nullptr ? value : counters.find(rule.reference);
    if (value == counters.end() || reference == counters.end()) continue;
    checks.push_back(
        {rule.name, rule.category,
         rule.fails(value->second, reference->second) ? rule.severity : CheckStatus::kOk,
         fmt::format(fmt::runtime(rule.evidence), evidence_number(rule.counter, value->second),
                     evidence_number(rule.counter, reference->second)),
         fmt::format(fmt::runtime(rule.remedy), kHowToMakeRoom)});
  }
  if (const auto interval = counters.find("snapshot_interval_seconds"); interval != counters.end())
    checks.push_back(check_snapshots(counters, interval->second));
  return checks;
}

}  // namespace waggle
