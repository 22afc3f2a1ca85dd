#include "gateway/http/api/metrics_format.h"

#include <utility>

#include <fmt/format.h>

namespace waggle::gateway::http {
namespace {

double to_seconds(std::int64_t micros) {
  return static_cast<double>(micros) / 1e6;
}

std::string label_text(const MetricLabels& labels) {
  std::string text;
  for (const auto& [name, value] : labels) {
    text += fmt::format("{}{}=\"", text.empty() ? '{' : ',', name);
    for (const char c : value) {
      if (c == '\\' || c == '"' || c == '\n') text += '\\';
      text += c == '\n' ? 'n' : c;
    }
    text += '"';
  }
  return text.empty() ? text : text + '}';
}

std::string histogram_text(const std::string& name, const MetricSeries& series) {
  const DurationHistogram& histogram = series.histogram;
  std::string text;
  MetricLabels labels = series.labels;
  const auto add_bucket = [&](std::string bound, std::uint64_t count) {
    labels["le"] = std::move(bound);
    text += fmt::format("{}_bucket{} {}\n", name, label_text(labels), count);
  };
  for (const std::int64_t bound : DurationHistogram::kBounds)
    add_bucket(fmt::to_string(to_seconds(bound)), histogram.count_within(bound));
  add_bucket("+Inf", histogram.count);
  return text + fmt::format("{0}_sum{1} {2}\n{0}_count{1} {3}\n", name, label_text(series.labels),
                            to_seconds(histogram.sum_micros), histogram.count);
}

Json histogram_json(const DurationHistogram& histogram) {
  Json buckets;
  for (const std::int64_t bound : DurationHistogram::kBounds)
    buckets.push(Json::Array{to_seconds(bound), histogram.count_within(bound)});
  return Json::object({{"count", histogram.count},
                       {"sum", to_seconds(histogram.sum_micros)},
                       {"buckets", std::move(buckets)}});
}

}  // namespace

std::string prometheus_text(const MetricSet& metrics) {
  constexpr std::array kTypeNames = {"counter", "gauge", "histogram"};
  std::string text;
  for (const auto& [name, family] : metrics.families) {
    text += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, family.help,
                        kTypeNames[static_cast<std::size_t>(family.type)]);
    for (const MetricSeries& series : family.series)
      text += family.type == MetricType::kHistogram
                  ? histogram_text(name, series)
                  : fmt::format("{}{} {}\n", name, label_text(series.labels), series.value);
  }
  return text;
}

Json metrics_json(const MetricSet& metrics) {
  Json::Array all;
  for (const auto& [name, family] : metrics.families) {
    for (const MetricSeries& series : family.series) {
      Json& item = all.emplace_back().set("name", name);
      item.set("labels", Json::Object(series.labels.begin(), series.labels.end()));
      if (family.type == MetricType::kHistogram) {
        item.add_all(histogram_json(series.histogram));
      } else {
        item.set("value", series.value);
      }
    }
  }
  return all;
}

}  // namespace waggle::gateway::http
