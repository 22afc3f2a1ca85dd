#pragma once

// Converts between the public and the internal types of interval mode.

#include <utility>

#include <waggle/interval.h>

#include "protocol/sessions/interval.h"

namespace waggle {

static_assert(std::to_underlying(BatchCompression::kGzip) == std::to_underlying(Packing::kGzip));
static_assert(std::to_underlying(RecoveryStage::kRecovered) ==
              std::to_underlying(RecoveryStep::Stage::kRecovered));

[[nodiscard]] inline IntervalOptions to_interval_options(const IntervalConfig& config) {
  return {config.flush_count, Millis{config.flush_after.count()}, Millis{config.sync_every.count()},
          static_cast<Packing>(config.compression)};
}

[[nodiscard]] inline RecoveryEvent to_recovery_event(const RecoveryStep& step) {
  RecoveryEvent event;
  event.stage = static_cast<RecoveryStage>(step.stage);
  event.text = step.text;
  for (const Key& key : step.keys) event.keys.push_back(key.value());
  event.failures = step.failures;
  event.retry_in = std::chrono::milliseconds(step.retry_in.count);
  return event;
}

}  // namespace waggle
