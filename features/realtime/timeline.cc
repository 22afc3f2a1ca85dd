#include "features/realtime/timeline.h"

#include <algorithm>
#include <utility>

#include "features/realtime/interpolation.h"
#include "features/realtime/limits.h"
#include "features/realtime/ticks.h"

namespace waggle::realtime {

void Timeline::add(std::uint64_t tick, TablePtr table) {
  if (frames_.size() == kHistoryFrames || latest_tick() == 0) frames_.pop_front();
  frames_.push_back({tick, std::move(table)});
}

std::size_t Timeline::index_at(double tick) const {
  const auto later = std::partition_point(
      frames_.begin() + 1, frames_.end(),
      [&](const Stored& frame) { return static_cast<double>(frame.tick) <= tick; });
  return static_cast<std::size_t>(later - frames_.begin()) - 1;
}

const Table* Timeline::find(std::uint64_t tick) const {
  const Stored& frame = frames_[index_at(static_cast<double>(tick))];
  return frame.tick == tick ? frame.table.get() : nullptr;
}

std::optional<std::string> Timeline::sample(std::string_view key, const Viewpoint& view,
                                            const Simulation& simulation) const {
  // A change is blended in over at most half of the delay. The other half absorbs network jitter.
  const double blend_ticks = to_ticks(view.interpolation_delay.count()) / 2;
  std::size_t index = index_at(view.tick);
  const Entity* from = frames_[index].table->find(key);
  if (from == nullptr) return std::nullopt;
  while (index + 1 < frames_.size() &&
         static_cast<double>(frames_[index].tick) < view.tick + blend_ticks) {
    const Entity* to = frames_[++index].table->find(key);
    if (to == nullptr) break;
    const auto end = static_cast<double>(to->tick);
    if (end <= view.tick) {
      from = to;
      continue;
    }
    const double start = std::max(static_cast<double>(from->tick), end - blend_ticks);
    if (view.tick <= start) break;
    return interpolate(simulation, from->state, to->state, (view.tick - start) / (end - start));
  }
  return from->state;
}

}  // namespace waggle::realtime
