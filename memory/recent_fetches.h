#pragma once

// The large values that were fetched in the last one to two minutes. A store postpones erasing
// them, so that a download outlasts the replacement of its value. Not thread-safe.

#include <set>
#include <utility>

#include "base/time.h"
#include "protocol/storage/row.h"
#include "protocol/values/detached.h"

namespace waggle {

class RecentFetches {
 public:
  // REQUIRES: the chunk exists, which bounds the sets. A smaller value takes only one fetch.
  void note(const ValuePlace& chunk) {
    if ((chunk.id & kUploadedId) != 0) current_.insert({chunk.swarm, chunk.key, chunk.id});
  }
  [[nodiscard]] bool contains(const ValuePlace& first_chunk) const {
    return current_.contains(first_chunk) || previous_.contains(first_chunk);
  }
  void expire(Instant now) {
    if (now < period_end_) return;
    period_end_ = now + Millis{60'000};
    previous_ = std::exchange(current_, {});
  }

  friend bool operator==(const RecentFetches&, const RecentFetches&) = default;

 private:
  std::set<ValuePlace> current_;
  std::set<ValuePlace> previous_;
  Instant period_end_;
};

}  // namespace waggle
