#pragma once

// Interval mode, for agents on metered links; see docs/features/interval-mode.md.

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace waggle {

enum class BatchCompression : std::uint8_t { kNone = 1, kLz4, kZstd, kGzip };

struct IntervalConfig {
  std::uint64_t flush_count = 50;                // sync when this many writes wait
  std::chrono::milliseconds flush_after{5'000};  // or when the oldest has waited this long
  std::chrono::milliseconds sync_every{30'000};  // or this long after the last sync
  BatchCompression compression = BatchCompression::kZstd;
};

enum class RecoveryStage : std::uint8_t {
  kRetry,      // a sync failed and will be retried
  kPartial,    // some writes were not applied; the others were synced
  kReconcile,  // the replica is replaced with the coordinator's state
  kManual,     // a person is needed
  kRecovered,  // a sync succeeded after failures
};

struct RecoveryEvent {
  RecoveryStage stage = RecoveryStage::kRetry;
  std::string text;
  std::vector<std::string> keys;          // of the writes that were not applied, up to 100
  std::uint32_t failures = 0;             // consecutive failed syncs
  std::chrono::milliseconds retry_in{0};  // 0 unless a sync failed
};

}  // namespace waggle
