#include "coordinator/services/activity.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/text.h"
#include "features/claims/claim_record.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kMaxActivityEntries = 1'000;  // of kinds, and of agents
constexpr std::size_t kRefusalTextBytes = 300;
constexpr std::int64_t kRefusalGapMillis = 60'000;
constexpr std::int64_t kAgentActivityMillis = 3'600'000;
constexpr Millis kActivitySampleInterval{5'000};
constexpr Millis kActivitySamplesKept{300'000};

// A maximum that forgets an outlier over some dozens of runs.
void update_usual(std::int64_t& usual, std::int64_t millis) {
  usual = std::max(millis, usual - usual / 16);
}

template <typename Map>
auto& bounded_entry(Map& map, const typename Map::key_type& key) {
  if (map.size() == kMaxActivityEntries && !map.contains(key)) map.erase(map.begin());
  return map[key];
}

}  // namespace

void Activity::on_released(const Claim& claim) {
  if (is_task_key(claim.pattern)) return;
  if (const auto run = runs_.find(claim.pattern); run != runs_.end()) run->second.released = true;
}

void Activity::on_accepted(const Session& session) {
  const AgentId agent = actor_of(session);
  bounded_entry(accepted_, agent) = step_.wall_millis();
  // Losing some races is normal.
  if (const auto found = refusals_.find(agent);
      found != refusals_.end() && found->second.error.code == Code::kConflict)
    refusals_.erase(found);
}

void Activity::on_refused(const Session& session, std::string_view key, const Error& error) {
  if (error.code != Code::kConflict && error.code != Code::kDenied &&
      error.code != Code::kRejected && error.code != Code::kOverloaded &&
      error.code != Code::kUnavailable)
    return;
  const std::int64_t now = step_.wall_millis();
  Refusals& refusals = bounded_entry(refusals_, actor_of(session));
  const bool continues =
      refusals.error.code == error.code && now - refusals.last < kRefusalGapMillis;
  refusals = {{error.code, printable(error.text, kRefusalTextBytes)},
              std::string(key),
              continues ? refusals.first : now,
              now,
              continues ? refusals.count + 1 : 1};
}

std::int64_t Activity::last_accepted(const AgentId& agent) const {
  const auto found = accepted_.find(agent);
  return found == accepted_.end() ? 0 : found->second;
}

std::string Activity::kind_of(std::string_view pattern) const {
  if (!is_task_key(pattern)) return std::string(pattern);
  std::string kind(kTaskKeys);
  if (const auto task = tasks_.active().find(task_id_of(pattern)); task != tasks_.active().end()) {
    kind += task->second.group;
    for (const std::string& need : task->second.needs) kind.append(" ").append(need);
  }
  return kind;
}

std::optional<std::int64_t> Activity::usual_millis(std::string_view pattern) const {
  const auto found = usual_millis_.find(kind_of(pattern));
  return found == usual_millis_.end() ? std::nullopt : std::optional(found->second);
}

void Activity::restore() {
  for (const Claim* claim : claims_.all())
    if (!claim->stopping) runs_[claim->pattern].held = true;
  sweep();
}

void Activity::on_commit(const Commit& commit) {
  last_commit_ = step_.wall_millis();
  for (const Change& change : commit.changes) {
    const std::string& key = change.key.value();
    if (is_claim_key(key)) on_claim_changed(pattern_of(key), *change.record);
    if (!is_task_key(key) || !change.record->live()) continue;
    const std::string id(task_id_of(key));
    if (tasks_.is_done(id)) last_progress_ = last_commit_;
    if (!tasks_.is_open(id)) end_run(key, tasks_.is_done(id));
  }
}

void Activity::on_claim_changed(std::string_view pattern, const Record& record) {
  if (!record.metadata.contains("holder")) {
    if (!is_task_key(pattern)) return end_run(pattern, false);
    if (const auto run = runs_.find(pattern); run != runs_.end()) run->second.held = false;
    return;
  }
  if (record.metadata.contains("prefetched")) return;  // it has not started
  Run& run = runs_[std::string(pattern)];
  if (!std::exchange(run.held, true)) {
    run.kind = kind_of(pattern);
    run.started = last_commit_;
    if (run.starts++ == 0) run.first_started = last_commit_;
    if (run.starts > 1) run.repeated = claim_of(claim_key(pattern), record);
  } else if (is_task_key(pattern) && checkpoint_of(&record)) {
    run.starts = 0;
    last_progress_ = last_commit_;
  }
}

void Activity::end_run(std::string_view pattern, bool completed) {
  const auto run = runs_.find(pattern);
  if (run == runs_.end()) return;
  if ((completed || run->second.released) && run->second.started > 0) {
    const std::int64_t millis = last_commit_ - run->second.started;
    update_usual(bounded_entry(usual_millis_, run->second.kind), millis);
  }
  runs_.erase(run);
}

void Activity::on_clear() {
  runs_.clear();
  refusals_.clear();
  usual_millis_.clear();
  accepted_.clear();
  last_progress_ = 0;
}

void Activity::sweep() {
  const Millis uptime = step_.uptime();
  if (!samples_.empty() &&
      uptime.count - samples_.back().uptime.count < kActivitySampleInterval.count)
    return;
  Sample& sample = samples_.emplace_back(Sample{uptime, ledger_.head()});
  for (const Session* session : step_.sessions().of_swarm(ledger_.id()))
    sample.max_lag = std::max(sample.max_lag, session->lag);
  while (uptime.count - samples_.front().uptime.count > kActivitySamplesKept.count)
    samples_.pop_front();
  const std::int64_t oldest = step_.wall_millis() - kAgentActivityMillis;
  std::erase_if(accepted_, [&](const auto& entry) { return entry.second < oldest; });
  std::erase_if(refusals_, [&](const auto& entry) { return entry.second.last < oldest; });
}

}  // namespace waggle::coord
