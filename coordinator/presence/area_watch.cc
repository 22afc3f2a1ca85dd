#include "coordinator/presence/area_watch.h"

#include <algorithm>
#include <utility>

#include "features/presence/sighting.h"

namespace waggle::coord {
namespace {

// Sorts after every entity name, because it is not UTF-8.
constexpr const char* kReadyItem = "\xff";
// With spatial consistency, the time between two moves grows to this at the edge of the area.
constexpr double kEdgeIntervalMillis = 1'000;

}  // namespace

AreaWatch::AreaWatch(const StepContext& step, Scheduler& scheduler, std::uint64_t id,
                     presence::WatchCall call, presence::Viewer viewer,
                     const presence::Space* space)
    : step_(step),
      scheduler_(scheduler),
      id_(id),
      call_(std::move(call)),
      viewer_(std::move(viewer)) {
  if (call_.delivery.ttl > Millis{}) ends_at_ = step_.now() + call_.delivery.ttl;
  scheduler_.configure(id_, call_.delivery);
  retarget(space);
  queue_all();
}

void AreaWatch::retarget(const presence::Space* space) {
  matcher_.reset();
  if (space == nullptr) return;
  Result<presence::Matcher> made = presence::Matcher::make(*space, call_.selector, viewer_);
  if (made) {
    matcher_ = *std::move(made);
  } else if (made.error().code != Code::kNotFound) {
    ends_at_ = step_.now();
    end_reason_ = made.error().text;
  }
}

void AreaWatch::on_changed(const presence::Space* space) {
  const std::string& anchor = call_.selector.around;
  const auto is_anchor = [&](const presence::Trace& trace) { return trace.entity == anchor; };
  if (space == nullptr || !matcher_ ||
      (!anchor.empty() && std::ranges::any_of(space->traces(), is_anchor))) {
    retarget(space);
    queue_all();
    return;
  }
  for (const std::string& entity : matcher_->follow_relays()) queue(entity);
  const presence::Ball bounds = matcher_->bounds();
  std::vector<std::reference_wrapper<const std::string>> changed;
  for (const presence::Trace& trace : space->traces())
    if (bounds.contains(trace.to) || bounds.contains(trace.from))
      changed.emplace_back(trace.entity);
  shown_.prefetch(changed, std::identity());
  for (const std::string& entity : changed) queue(entity);
}

void AreaWatch::queue_all() {
  for (const auto* shown : shown_.entries()) queue(shown->first);
  if (matcher_)
    for (const presence::Entity* entity : matcher_->all(step_.wall_millis())) queue(*entity->name);
  if (!ready_) scheduler_.mark(id_, kReadyItem, step_.now());
}

void AreaWatch::queue(const std::string& entity) {
  const DeliveryOptions& delivery = call_.delivery;
  const Shown* shown = shown_.find(entity);
  double metres = 0;
  Instant due = step_.now();
  if (shown == nullptr) {
    // Short-lived entities must not accumulate in the queue of a slow reader.
    if (matching(entity, metres) == nullptr) return scheduler_.cancel(id_, entity);
  } else if (delivery.consistency == ConsistencyLevel::kSpatial &&
             matching(entity, metres) != nullptr) {
    const double remoteness = std::min(metres / matcher_->bounds().radius, 1.0);
    due = std::max(
        due, shown->sent + Millis{static_cast<std::int64_t>(remoteness * kEdgeIntervalMillis)});
  }
  scheduler_.mark(id_, entity, due);
  // Only a bandwidth budget can delay an event for longer than max_staleness.
  if (delivery.consistency == ConsistencyLevel::kTemporal && delivery.bytes_per_second > 0)
    stale_at_ = std::min(stale_at_, due + delivery.max_staleness);
}

const presence::Entity* AreaWatch::matching(const std::string& entity, double& metres) const {
  const presence::Entity* found = matcher_ ? matcher_->space().find(entity) : nullptr;
  const std::optional<double> match =
      found != nullptr ? matcher_->match(*found, step_.wall_millis()) : std::nullopt;
  metres = match.value_or(0);
  return match ? found : nullptr;
}

std::optional<presence::WatchEvent> AreaWatch::event_for(const std::string& item) {
  using presence::EventKind;
  if (item == kReadyItem) {
    ready_ = true;
    return presence::WatchEvent{EventKind::kReady, call_.name};
  }
  double metres = 0;
  const presence::Entity* entity = matching(item, metres);
  if (entity == nullptr) {
    if (!shown_.erase(item)) return std::nullopt;
    return presence::WatchEvent{EventKind::kLeave, call_.name, {}, {item}};
  }
  if (const std::int64_t max_age = call_.selector.max_age.count(); max_age > 0)
    scheduler_.mark(id_, item,
                    step_.now() + Millis{entity->updated + max_age + 1 - step_.wall_millis()});
  presence::Sighting sighting = matcher_->sighting(*entity, metres, step_.wall_millis());
  const auto [shown, entered] = shown_.try_emplace(item);
  if (!entered && presence::equivalent(shown->second.sighting, sighting)) return std::nullopt;
  shown->second = {sighting, step_.now()};
  return presence::WatchEvent{
      entered ? EventKind::kEnter : EventKind::kMove, call_.name, {}, std::move(sighting)};
}

void AreaWatch::enforce_consistency(bool before_query) {
  const bool strong = call_.delivery.consistency == ConsistencyLevel::kStrong;
  if (!(strong && before_query) && step_.now() < stale_at_) return;
  if (scheduler_.pending(id_) > 0) {
    unpaced_ = true;
    scheduler_.remove(id_);
    scheduler_.configure(id_, {});
    queue_all();
  }
  stale_at_ = Instant::never();
}

void AreaWatch::resume_pacing() {
  if (std::exchange(unpaced_, false)) scheduler_.configure(id_, call_.delivery);
}

}  // namespace waggle::coord
