#pragma once

// What a server reports to monitoring systems.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"

namespace waggle {

enum class CheckStatus : std::uint8_t { kOk, kWarning, kCritical };
[[nodiscard]] std::string_view to_text(CheckStatus status);

struct HealthCheck {
  std::string name;
  std::string category;  // "availability", "consistency", "performance" or "resources"
  CheckStatus status = CheckStatus::kOk;
  std::string evidence;
  std::string remedy;  // what to do if the check fails
};
[[nodiscard]] CheckStatus worst_status(const std::vector<HealthCheck>& checks);

struct Observation {
  // Adds one part of a larger server. The labels mark its series and its checks' evidence.
  void merge(const Observation& other, const MetricLabels& labels);

  MetricSet metrics;
  std::vector<HealthCheck> checks;
  bool live = true;              // false if the process is stuck
  bool ready = true;             // a critical check also makes the server unready
  std::int64_t wall_millis = 0;  // when it was sampled
};

}  // namespace waggle
