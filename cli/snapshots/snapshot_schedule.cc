#include "cli/snapshots/snapshot_schedule.h"

#include <algorithm>
#include <cerrno>

#include <unistd.h>

#include "cli/process/log.h"
#include "cluster/sleep.h"
#include "memory/database/store_directory.h"
#include "memory/snapshot/erasures.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kSnapshotSeriesDigits = 8;
constexpr Millis kSnapshotPollMin{250};
constexpr Millis kSnapshotPollMax{10'000};
constexpr Millis kSnapshotRetry{60'000};
constexpr Millis kSnapshotLockWaitMin{3'000};
// A snapshot from further in the future was dated by a wrong clock, and must not delay the next.
constexpr std::int64_t kSnapshotSkewSeconds = 60;

std::int64_t unix_seconds_now() {
  return SystemClock().now().wall_millis / 1000;
}

}  // namespace

std::jthread SnapshotSchedule::start(const std::string& origin) {
  origin_ = origin;
  const SnapshotDirectory directory(settings_.directory, origin.substr(0, kSnapshotSeriesDigits));
  // Before the first snapshot. The thread repeats and reports a failure.
  (void)create_erasure_queue(taker_.data());
  return std::jthread([this, directory](const std::stop_token& stop) {
    const std::jthread erasures([&] { move_erasures(directory, stop); });
    run(directory, stop);
  });
}

void SnapshotSchedule::move_erasures(const SnapshotDirectory& directory,
                                     const std::stop_token& stop) {
  for (bool running = true; running;) {
    wait_for_erasures(kSnapshotPollMin, stop);
    running = !stop.stop_requested();
    Status done = move_queued_erasures(taker_.data(), directory.erasure_log(unix_seconds_now()));
    if (done) done = create_erasure_queue(taker_.data());
    if (done) {
      erasures_failing_ = false;
    } else if (!erasures_failing_.exchange(true)) {
      log_error("ALARM: a restore would undo the latest purges and privacy settings: " +
                done.error().text);
    }
  }
}

void SnapshotSchedule::run(const SnapshotDirectory& directory, const std::stop_token& stop) {
  for (Millis pause; cluster::sleep_for(pause, stop);) {
    const Status done = step(directory, stop);
    if (stop.stop_requested()) return;
    const Millis until_due = time_until_due();
    pause = done ? std::clamp(until_due, kSnapshotPollMin, kSnapshotPollMax)
                 : std::min(Millis{settings_.interval_millis}, kSnapshotRetry);
    if (!done) log_error("ALARM: a scheduled snapshot failed: " + done.error().text);
    const MutexLock lock(mutex_);
    failures_ += done ? 0 : 1;
    failures_in_a_row_ = done ? 0 : failures_in_a_row_ + 1;
  }
}

Status SnapshotSchedule::step(const SnapshotDirectory& directory, const std::stop_token& stop) {
  Status found;
  const auto is_due = [&] {
    found = find_newest(directory, stop);
    return found && time_until_due().count <= 0;
  };
  const Instant due_since = std::exchange(due_since_, Instant::never());
  if (!is_due()) return found;
  bool had_turn = false;
  const auto take_turn = [&] {
    had_turn = true;
    return is_due() ? save(directory, stop)
                    : found;  // another node may have finished one meanwhile
  };
  Status done = directory.try_exclusively(take_turn);
  if (had_turn || !done) return done;
  due_since_ = std::min(due_since, monotonic_now());
  const Millis patience = std::max(Millis{settings_.interval_millis / 2}, kSnapshotLockWaitMin);
  if (monotonic_now() - due_since_ < patience) return {};
  return directory.try_as_substitute([&] {
    log_warning("a slow or frozen server holds the lock of " + settings_.directory +
                "; saving a snapshot in its place");
    return take_turn();
  });
}

Status SnapshotSchedule::find_newest(const SnapshotDirectory& directory,
                                     const std::stop_token& stop) {
  const Result<SnapshotDirectory::Files> files = directory.list();
  if (!files) return std::unexpected(files.error());
  std::erase_if(damaged_, [&](std::int64_t seconds) { return !files->contains(seconds); });
  for (const auto& [seconds, path] : *files) {
    if (seconds > unix_seconds_now() + kSnapshotSkewSeconds || damaged_.contains(seconds)) continue;
    if (seconds == newest_) return {};
    // Its writer has verified it, so it counts while it is verified again.
    newest_ = seconds;
    Status verified = taker_.verify(path, stop);
    if (verified || stop.stop_requested()) return verified;
    if (verified.error().code != Code::kNotFound) log_error("ALARM: " + verified.error().text);
    damaged_.insert(seconds);
  }
  newest_ = 0;
  return {};
}

Status SnapshotSchedule::save(const SnapshotDirectory& directory, const std::stop_token& stop) {
  const std::int64_t seconds = unix_seconds_now();
  if (damaged_.contains(seconds)) return {};  // the name is taken until the next second
  const std::string path = directory.path_for(seconds);
  const std::string previous = newest_ == 0 ? "" : directory.path_for(newest_);
  if (Status saved = taker_.save(path, previous, origin_, stop); !saved) return saved;
  newest_ = seconds;
  Status deleted = delete_oldest(directory);
  if (deleted) deleted = directory.delete_old_erasure_logs();
  say("saved the snapshot " + path);
  return deleted;
}

Status SnapshotSchedule::delete_oldest(const SnapshotDirectory& directory) {
  const Result<SnapshotDirectory::Files> files = directory.list();
  if (!files) return std::unexpected(files.error());
  std::int64_t kept = 0;
  for (const auto& [seconds, path] : *files) {
    if (kept < settings_.keep) {
      if (seconds <= newest_ && !damaged_.contains(seconds)) ++kept;
    } else if (unlink(path.c_str()) != 0 && errno != ENOENT) {
      return failed(Code::kUnavailable, system_text(path, "cannot be deleted", errno));
    }
  }
  return {};
}

Millis SnapshotSchedule::time_until_due() const {
  return {newest_ * 1000 + settings_.interval_millis - SystemClock().now().wall_millis};
}

StatusCounters SnapshotSchedule::counters() const {
  const MutexLock lock(mutex_);
  StatusCounters counters = {
      {"snapshot_interval_seconds", settings_.interval_millis / 1000},
      {"snapshot_failures", failures_},
      {"snapshot_failures_in_a_row", failures_in_a_row_ + (erasures_failing_ ? 1 : 0)}};
  // For `purge --wait`.
  if (has_queued_erasures(taker_.data())) counters["store_purges_queued"] = 1;
  if (const std::int64_t newest = newest_; newest != 0)
    counters["snapshot_age_seconds"] = std::max<std::int64_t>(unix_seconds_now() - newest, 0);
  return counters;
}

Observation SnapshotSchedule::add_to(Observation observation) const {
  const StatusCounters current = counters();
  for (HealthCheck& check : check_health(current)) {
    std::erase_if(observation.checks, [&](const auto& other) { return other.name == check.name; });
    observation.checks.push_back(std::move(check));
  }
  MetricSet& metrics = observation.metrics;
  metrics.gauge("waggle_snapshot_interval_seconds", "Time between scheduled snapshots.",
                current.at("snapshot_interval_seconds"));
  metrics.counter("waggle_snapshot_failures_total", "Failed attempts at a scheduled snapshot.",
                  current.at("snapshot_failures"));
  if (const auto age = current.find("snapshot_age_seconds"); age != current.end())
    metrics.gauge("waggle_snapshot_age_seconds",
                  "Age of the newest verified snapshot; absent if there is none.", age->second);
  return observation;
}

}  // namespace waggle::cli
