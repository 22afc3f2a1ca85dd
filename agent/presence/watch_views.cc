#include "agent/presence/watch_views.h"

#include <algorithm>
#include <utility>

#include "features/presence/sighting.h"

namespace waggle::presence {

void WatchViews::View::drop_unconfirmed(std::vector<WatchEvent>& out) {
  for (const auto* entry : entities.entries()) {
    if (entry->second.confirmed) continue;
    out.push_back({EventKind::kLeave, call.name, call.selector.space, entry->second.sighting});
    entities.erase(entry->first);
  }
}

void WatchViews::start(const WatchCall& call, Instant now, std::vector<WatchEvent>& out) {
  View& view = views_[call.name];
  for (auto* entry : view.entities.entries()) entry->second.confirmed = false;
  if (view.call.selector.space != call.selector.space) view.drop_unconfirmed(out);
  view.call = call;
  view.started = now;
}

void WatchViews::apply(WatchEvent event, std::vector<WatchEvent>& out) {
  const auto found = views_.find(event.watch);
  if (found == views_.end()) return;
  View& view = found->second;
  event.space = view.call.selector.space;
  if (event.kind == EventKind::kEnded) {
    views_.erase(found);
  } else if (event.kind == EventKind::kReady) {
    view.drop_unconfirmed(out);
  } else if (event.kind == EventKind::kLeave) {
    auto left = view.entities.erase(event.sighting.entity);
    if (!left) return;
    event.sighting = std::move(left->second.sighting);
  } else {
    const auto [entry, entered] = view.entities.try_emplace(event.sighting.entity);
    const bool known = !entered && equivalent(entry->second.sighting, event.sighting);
    entry->second = {event.sighting, true};
    if (known) return;
    event.kind = entered ? EventKind::kEnter : EventKind::kMove;
  }
  out.push_back(std::move(event));
}

void WatchViews::prefetch(const std::vector<WatchEvent>& events) const {
  if (const auto view = events.empty() ? views_.end() : views_.find(events.front().watch);
      view != views_.end())
    view->second.entities.prefetch(events, [](const WatchEvent& event) -> const std::string& {
      return event.sighting.entity;
    });
}

std::vector<WatchCall> WatchViews::resumptions(Instant now) const {
  std::vector<WatchCall> calls;
  for (const auto& [name, view] : views_) {
    Millis& ttl = calls.emplace_back(view.call).delivery.ttl;
    if (ttl > Millis{}) ttl = std::max(view.started + ttl - now, Millis{1});
  }
  return calls;
}

}  // namespace waggle::presence
