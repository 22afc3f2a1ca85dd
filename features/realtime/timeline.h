#pragma once

// The recent frames of a category. Players interpolate and the authority rewinds with the same
// function, so both get the same state from the same frames.

#include <cstdint>
#include <deque>

#include "features/realtime/table.h"

namespace waggle::realtime {

// A point in time as a player sees it.
struct Viewpoint {
  double tick = 0;
  Duration interpolation_delay{0};
};

class Timeline {
 public:
  // Ticks must increase. Keeps the last kHistoryFrames.
  void add(std::uint64_t tick, TablePtr table);

  // A new timeline holds an empty table at tick 0.
  [[nodiscard]] std::uint64_t latest_tick() const { return frames_.back().tick; }
  [[nodiscard]] const TablePtr& latest() const { return frames_.back().table; }
  // Null unless there is a frame at exactly this tick.
  [[nodiscard]] const Table* find(std::uint64_t tick) const;
  // The frame that was current at this time, or else the oldest.
  [[nodiscard]] const Table& at(double tick) const { return *frames_[index_at(tick)].table; }
  // Never extrapolates: after the latest frame, the state is held.
  [[nodiscard]] std::optional<std::string> sample(std::string_view key, const Viewpoint& view,
                                                  const Simulation& simulation) const;

 private:
  struct Stored {
    std::uint64_t tick;
    TablePtr table;
  };

  [[nodiscard]] std::size_t index_at(double tick) const;

  std::deque<Stored> frames_{Stored{0, std::make_shared<const Table>()}};
};

}  // namespace waggle::realtime
