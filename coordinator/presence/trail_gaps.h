#pragma once

// Remembers which trails were lost whole, at a limit or with an earlier coordinator, so that
// replies can say that they are truncated. One side table row per space summarizes the trails that
// a restart would lose. It holds no position, and may report a gap too many, but never one too few.

#include <bitset>
#include <cstdint>
#include <map>
#include <string>

#include "coordinator/state/ledger.h"
#include "features/presence/space.h"

namespace waggle::coord {

class TrailGaps {
 public:
  TrailGaps(StepContext& step, SideTables& tables) : step_(step), tables_(tables) {}

  void restore();
  // The entity keeps a trail of this length from now on.
  void on_kept(const std::string& space, const std::string& entity, presence::Duration length) {
    add(space, entity, length);
  }
  // Takes over the trails that the log has dropped.
  void collect(const std::string& space, presence::TrailLog& trails);
  // True if points at or after `since` may be missing. An empty name stands for any entity.
  [[nodiscard]] bool has_gap(const std::string& space, const std::string& entity,
                             std::int64_t since) const;
  void sweep(const std::map<std::string, presence::Space>& spaces);

 private:
  using Names = std::bitset<4'096>;  // by hash
  struct Summary {
    Names stored;  // the trails that are kept or lost
    std::int64_t longest_millis = 0;
    Names lost;
    std::int64_t lost_until = -1;  // wall-clock time
  };
  friend void layout(Fields& fields, Summary& summary);

  // Adds the trail to the row of its space, or to a shared row if there are too many.
  Summary& add(const std::string& space, const std::string& entity, presence::Duration length);

  StepContext& step_;
  SideTables& tables_;
  std::map<std::string, Summary> summaries_;  // by space
};

}  // namespace waggle::coord
