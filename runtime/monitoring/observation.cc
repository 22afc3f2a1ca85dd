#include "runtime/monitoring/observation.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace waggle {

std::string_view to_text(CheckStatus status) {
  if (status == CheckStatus::kOk) return "ok";
  return status == CheckStatus::kWarning ? "warning" : "critical";
}

CheckStatus worst_status(const std::vector<HealthCheck>& checks) {
  CheckStatus worst = CheckStatus::kOk;
  for (const HealthCheck& check : checks) worst = std::max(worst, check.status);
  return worst;
}

void Observation::merge(const Observation& other, const MetricLabels& labels) {
  metrics.merge(other.metrics, labels);
  for (HealthCheck check : other.checks) {
    for (const auto& [name, value] : labels)
      check.evidence = fmt::format("{} {}: {}", name, value, check.evidence);
    checks.push_back(std::move(check));
  }
  live = live && other.live;
  ready = ready && other.ready;
  wall_millis = std::max(wall_millis, other.wall_millis);
  for (const auto& [own_labels, samples] : other.histories) histories[labels] = samples;
}

std::vector<MetricSample> Observation::history() const {
  std::vector<MetricSample> samples;
  if (histories.empty()) return samples;
  for (const auto& first : histories.begin()->second) {
    const auto has_interval = [&](const auto& part) { return part.second.contains(first.first); };
    if (!std::ranges::all_of(histories, has_interval)) continue;
    MetricSample& sample = samples.emplace_back(MetricSample{first.second->wall_millis, {}});
    for (const auto& [labels, part] : histories)
      sample.metrics.merge(part.at(first.first)->metrics, labels);
  }
  return samples;
}

}  // namespace waggle
