#pragma once

// Measurements in the Prometheus data model.

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace waggle {

// Counts durations in fixed buckets.
struct DurationHistogram {
  // Inclusive upper bounds, in microseconds.
  static constexpr std::array<std::int64_t, 18> kBounds = {
      100,       250,       500,       1'000,      2'500,      5'000,
      10'000,    25'000,    50'000,    100'000,    250'000,    500'000,
      1'000'000, 2'500'000, 5'000'000, 10'000'000, 30'000'000, 60'000'000};

  void observe(std::int64_t micros);
  // The number of observations in the buckets up to this bound.
  [[nodiscard]] std::uint64_t count_within(std::int64_t bound) const;

  std::array<std::uint64_t, kBounds.size()> buckets{};  // not cumulative
  std::uint64_t count = 0;                              // includes those above the last bound
  std::int64_t sum_micros = 0;
};

using MetricLabels = std::map<std::string, std::string>;
enum class MetricType : std::uint8_t { kCounter, kGauge, kHistogram };

struct MetricSeries {
  MetricLabels labels;
  double value = 0;
  DurationHistogram histogram{};
};

struct MetricFamily {
  MetricType type = MetricType::kGauge;
  std::string help;
  std::vector<MetricSeries> series{};
};

// Names are complete, such as "waggle_writes_total". Help texts are plain, single lines.
struct MetricSet {
  void counter(std::string_view name, std::string_view help, auto value,
               const MetricLabels& labels = {}) {
    add(MetricType::kCounter, name, help, {labels, static_cast<double>(value)});
  }
  void gauge(std::string_view name, std::string_view help, auto value,
             const MetricLabels& labels = {}) {
    add(MetricType::kGauge, name, help, {labels, static_cast<double>(value)});
  }
  void histogram(std::string_view name, std::string_view help, const DurationHistogram& value,
                 const MetricLabels& labels = {}) {
    add(MetricType::kHistogram, name, help, {labels, 0, value});
  }
  void add(MetricType type, std::string_view name, std::string_view help, MetricSeries series);
  void merge(const MetricSet& other, const MetricLabels& extra_labels);

  std::map<std::string, MetricFamily> families;
};

}  // namespace waggle
