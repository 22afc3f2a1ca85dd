#pragma once

// A purged value leaves the database only with a new checkpoint, which rewrites the whole shard.
// This spaces those checkpoints, so that a series of purges shares them.

#include <algorithm>
#include <cstdint>

#include "base/time.h"

namespace waggle::cluster {

class PurgePacer {
 public:
  [[nodiscard]] bool is_due(Instant now) const { return now >= next_; }

  // Call after writing a checkpoint for a purge.
  void on_checkpoint(std::int64_t bytes, Instant now) {
    next_ = now + std::clamp(Millis{bytes / kBytesPerMilli}, kMinSpacing, kMaxSpacing);
  }

 private:
  static constexpr std::int64_t kBytesPerMilli = 250;  // the average rate that purges may cause
  static constexpr Millis kMinSpacing{10'000};
  static constexpr Millis kMaxSpacing{600'000};

  Instant next_{0};
};

}  // namespace waggle::cluster
