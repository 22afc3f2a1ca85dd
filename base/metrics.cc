#include "base/metrics.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace waggle {

void DurationHistogram::observe(std::int64_t micros) {
  ++count;
  sum_micros += micros;
  const auto* bound = std::ranges::lower_bound(kBounds, micros);
  if (bound != kBounds.end()) ++buckets[static_cast<std::size_t>(bound - kBounds.begin())];
}

std::uint64_t DurationHistogram::count_within(std::int64_t bound) const {
  const auto used = std::ranges::upper_bound(kBounds, bound) - kBounds.begin();
  return std::accumulate(buckets.begin(), buckets.begin() + used, std::uint64_t{0});
}

void MetricSet::add(MetricType type, std::string_view name, std::string_view help,
                    MetricSeries series) {
  MetricFamily& family = families[std::string(name)];
  family.type = type;
  family.help = help;
  family.series.push_back(std::move(series));
}

void MetricSet::merge(const MetricSet& other, const MetricLabels& extra_labels) {
  for (const auto& [name, family] : other.families) {
    for (MetricSeries series : family.series) {
      series.labels.insert(extra_labels.begin(), extra_labels.end());
      add(family.type, name, family.help, std::move(series));
    }
  }
}

}  // namespace waggle
