#pragma once

// Samples a coordinator on its own thread, about once a second. Scrapes and probes read the last
// sample, so they cost the coordinator nothing and still answer when it is stuck.

#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "runtime/monitoring/monitor_sample.h"

namespace waggle {

struct CoordinatorRuntimeOptions;

class Monitor {
 public:
  // Returns the transport to give to the core's host. Call it again for each new core.
  [[nodiscard]] Transport& watch(Transport& transport, const Coordinator& core);
  // `counters` holds those of the transport and the store. Adds those that check_health() needs.
  void sample(const Host& host, const CoordinatorRuntimeOptions& options,
              const std::vector<RelayInfo>& relays, std::vector<NamedCount>& counters);
  // Thread-safe.
  [[nodiscard]] Observation observe() const;

 private:
  void add_recent_counts(MonitorSample& sample);
  void extend_history(const MonitorSample& sample) WAGGLE_REQUIRES(mutex_);

  const Coordinator* core_ = nullptr;
  TrafficMeter meter_;
  std::deque<std::pair<Instant, StatusCounters>> window_;  // running totals, oldest first
  std::uint64_t batches_ = 0;
  Instant last_progress_;

  mutable Mutex mutex_;
  std::shared_ptr<const MonitorSample> latest_ WAGGLE_GUARDED_BY(mutex_);
  MetricHistory history_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
