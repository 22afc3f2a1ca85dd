#pragma once

// What a server reports to monitoring systems.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"

namespace waggle {

enum class CheckStatus : std::uint8_t { kOk, kWarning, kCritical };
[[nodiscard]] std::string_view to_text(CheckStatus status);

struct HealthCheck {
  // A mistake in an access file usually reaches every node, and they all still serve.
  [[nodiscard]] bool stops_service() const {
    return status == CheckStatus::kCritical && category != "security";
  }

  std::string name;
  std::string category;  // "availability", "consistency", "performance", "resources" or "security"
  CheckStatus status = CheckStatus::kOk;
  std::string evidence;
  std::string remedy;  // what to do if the check fails
};
[[nodiscard]] CheckStatus worst_status(const std::vector<HealthCheck>& checks);

// Earlier values of the metrics that the dashboard charts.
struct MetricSample {
  std::int64_t wall_millis = 0;
  MetricSet metrics;
};
// By the number of the sampling interval, which the parts of a server agree on.
using MetricHistory = std::map<std::int64_t, std::shared_ptr<const MetricSample>>;

struct Observation {
  // Adds one part of a larger server. The labels mark its series and its checks' evidence.
  void merge(const Observation& other, const MetricLabels& labels);
  // The samples of the intervals for which every part has one, oldest first.
  [[nodiscard]] std::vector<MetricSample> history() const;

  MetricSet metrics;
  std::vector<HealthCheck> checks;
  bool live = true;                                   // false if the process is stuck
  bool ready = true;                                  // see also HealthCheck::stops_service()
  std::int64_t wall_millis = 0;                       // when it was sampled
  std::map<MetricLabels, MetricHistory> histories{};  // of each part
  std::uint64_t state_bytes = 0;                      // of one coordinator; not merged
};

}  // namespace waggle
