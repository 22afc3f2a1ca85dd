#pragma once

// Interval mode: an agent on a metered link sends and fetches changes in periodic batches.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/packing.h"
#include "base/status.h"
#include "base/time.h"
#include "protocol/call.h"

namespace waggle {

struct IntervalOptions {
  std::uint64_t flush_count = 50;  // sync when this many writes wait
  Millis flush_after{5'000};       // or when the oldest has waited this long
  Millis sync_every{30'000};       // or this long after the last sync
  Packing compression = Packing::kZstd;
};
[[nodiscard]] Status check_interval(const IntervalOptions& options);

// Reports what an agent in interval mode does about a failure.
struct RecoveryStep {
  static constexpr DeliveryKind kKind{27};
  enum class Stage : std::uint8_t { kRetry, kPartial, kReconcile, kManual, kRecovered };
  Stage stage = Stage::kRetry;
  std::string text;
  std::vector<Key> keys{};     // of the writes that were not applied
  std::uint32_t failures = 0;  // consecutive failed syncs
  Millis retry_in{};           // 0 unless a sync failed
};
[[nodiscard]] std::string_view to_text(RecoveryStep::Stage stage);

}  // namespace waggle
