#pragma once

#include <string>

#include "base/json/json_document.h"
#include "base/metrics.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

inline constexpr const char* kPrometheusMedia = "text/plain; version=0.0.4; charset=utf-8";

[[nodiscard]] std::string prometheus_text(const MetricSet& metrics);
// One object per series. Histogram buckets are pairs of a bound in seconds and a cumulative count.
[[nodiscard]] Json metrics_json(const MetricSet& metrics);

}  // namespace waggle::gateway::http
