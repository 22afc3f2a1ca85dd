#pragma once

// One sample of a coordinator, and the catalogue of the metrics made from it.

#include <vector>

#include "coordinator/gauges.h"
#include "protocol/sessions/relays.h"
#include "runtime/monitoring/health_checks.h"
#include "runtime/monitoring/traffic_meter.h"

namespace waggle {

struct MonitorSample {
  Now time;
  CoordinatorGauges gauges;
  TrafficTotals traffic;
  StatusCounters events;    // counted by the core
  StatusCounters measured;  // of the transport, the store and the process, and derived values
  std::vector<RelayInfo> relays{};
};

[[nodiscard]] bool last_run_failed(const ScheduleInfo& schedule);
[[nodiscard]] MetricSet metrics_of(const MonitorSample& sample);

}  // namespace waggle
