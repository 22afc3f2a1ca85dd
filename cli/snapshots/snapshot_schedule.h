#pragma once

// Takes a snapshot whenever the newest good one is an interval old. The directory is the only
// record, so the schedule survives a restart, and nodes that share a directory take turns.
// A second thread moves the store's erasures to the directory; see memory/snapshot/erasures.h.

#include <atomic>
#include <cstdint>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "base/mutex.h"
#include "base/time.h"
#include "cli/snapshots/snapshot_directory.h"
#include "cli/snapshots/snapshot_taker.h"
#include "runtime/monitoring/health_checks.h"

namespace waggle::cli {

class SnapshotSchedule {
 public:
  SnapshotSchedule(Config::Snapshots settings, SnapshotTaker taker)
      : settings_(std::move(settings)), taker_(std::move(taker)) {}

  // Runs until the result is destroyed. `origin` is the store's epoch or the cluster's id.
  [[nodiscard]] std::jthread start(const std::string& origin);

  // The counters from which check_health() judges the snapshots. Thread-safe.
  [[nodiscard]] StatusCounters counters() const;
  // Adds the metrics and the health checks, once even if the server has many shards. Thread-safe.
  [[nodiscard]] Observation add_to(Observation observation) const;

 private:
  void run(const SnapshotDirectory& directory, const std::stop_token& stop);
  void move_erasures(const SnapshotDirectory& directory, const std::stop_token& stop);
  [[nodiscard]] Status step(const SnapshotDirectory& directory, const std::stop_token& stop);
  [[nodiscard]] Status find_newest(const SnapshotDirectory& directory, const std::stop_token& stop);
  [[nodiscard]] Status save(const SnapshotDirectory& directory, const std::stop_token& stop);
  [[nodiscard]] Status delete_oldest(const SnapshotDirectory& directory);
  [[nodiscard]] Millis time_until_due() const;

  const Config::Snapshots settings_;
  const SnapshotTaker taker_;
  std::string origin_;
  Instant due_since_ = Instant::never();  // while another process holds the directory's lock
  // Snapshots are identified by their Unix time in seconds.
  std::set<std::int64_t> damaged_;
  std::atomic<std::int64_t> newest_ = 0;  // 0: there is no good snapshot
  std::atomic<bool> erasures_failing_ = false;

  mutable Mutex mutex_;
  std::uint64_t failures_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::uint64_t failures_in_a_row_ WAGGLE_GUARDED_BY(mutex_) = 0;
};

}  // namespace waggle::cli
