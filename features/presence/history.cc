// Matcher: queries about the past. A reader gets a position only if it could see it at the time,
// and only while it may see the entity.

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "features/presence/limits.h"
#include "features/presence/matcher.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::presence {
namespace {

// Both ends are included.
struct Period {
  std::int64_t since;
  std::int64_t until;

  Period(const Selector& selector, std::int64_t now)
      : since(selector.since), until(selector.until != 0 ? selector.until : kNever) {
    if (selector.max_age != Duration()) since = std::max(since, now - selector.max_age.count());
  }
  [[nodiscard]] bool overlaps(std::int64_t first, std::int64_t last) const {
    return std::max(first, since) <= std::min(last, until);
  }
};

// What one reader may learn from a track about one period.
struct TrackView {
  const TrailLog::Track& track;
  const Viewer& reader;
  Period period;
  std::int64_t now;
  std::int64_t readable_since;

  [[nodiscard]] std::int64_t start_of(const TrailLog::Point& point) const {
    return std::max({point.since, now - track.length.count(), std::min(readable_since, now)});
  }
  [[nodiscard]] bool is_in_period(const TrailLog::Point& point) const {
    return period.overlaps(start_of(point), std::min(point.until, std::max(now, point.since))) &&
           now < track.expiry_of(point) && readable_since < point.until;
  }
  [[nodiscard]] bool shows(const TrailLog::Point& point) const {
    return is_in_period(point) && discloses_to(*track.profile, point.rules, reader.agent);
  }
  [[nodiscard]] bool truncated() const {
    const std::int64_t first =
        std::max({period.since, now - track.length.count(), std::int64_t{0}});
    const bool access_unknown = readable_since > first && readable_since == reader.past.known_since;
    return access_unknown || track.dropped_until >= std::max(first, readable_since);
  }
};

bool wants_k_anonymity(const Profile& profile) {
  return profile.settings->privacy && profile.settings->privacy->k_anonymity > 1;
}

// Its anonymizer failed, or k-anonymity hides it or may do so. A timetable alone is not privacy.
bool is_withheld(const Entity& entity) {
  return !entity.indexed() && (!entity.position || wants_k_anonymity(*entity.profile));
}

// False if the entity can appear without an update, and so may have appeared only just now.
bool is_steady(const Profile& profile) {
  return (!profile.settings->timetable || profile.settings->timetable->empty()) &&
         profile.rules().empty() && !wants_k_anonymity(profile);
}

// Sorts the sightings, and keeps the first `count`.
void keep_nearest(std::vector<Sighting>& found, std::size_t count) {
  std::ranges::sort(found, {},
                    [](const Sighting& one) { return std::tie(one.distance, one.entity); });
  if (found.size() > count) found.resize(count);
}

// A change of rules splits a stay. That must not show, as the rules may concern other readers.
void append_point(std::vector<TrailPoint>& points, const TrailPoint& next) {
  if (!points.empty() && points.back().until == next.since &&
      points.back().position == next.position && points.back().velocity == next.velocity) {
    points.back().until = next.until;
  } else {
    points.push_back(next);
  }
}

}  // namespace

std::int64_t Matcher::readable_since(const std::string& entity, const Profile& profile) const {
  std::int64_t since = viewer_.past.known_since;
  for (const auto& [rights, until] : viewer_.past.earlier)
    if (until > since && !rights->allows(Act::kRead, entity_key(selector_.space, entity)))
      since = until;
  return since > 0 && same_owner(profile.owner.agent, viewer_.agent) ? 0 : since;
}

// The details are those of the last point, so the reader must have been able to see that one. The
// entity can have changed since without adding a point, while it was predicted, absent or withheld.
bool Matcher::visible(const TrailLog::Track& track, const std::string& name,
                      std::int64_t now) const {
  const Profile& profile = *track.profile;
  const TrailLog::Point& last = track.points.back();
  if (now >= track.expiry_of(last) || !may_read(name) ||
      last.until <= readable_since(name, profile))
    return false;
  if (!profile.settings->privacy || same_owner(profile.owner.agent, viewer_.agent)) return true;
  const Entity* entity = space_->find(name);
  if (entity != nullptr && is_withheld(*entity)) return false;
  const RuleSet current =
      entity != nullptr ? entity->rules() : rules_in_force(profile, last.position, now);
  return discloses_to(profile, last.rules, viewer_.agent) &&
         discloses_to(profile, current, viewer_.agent);
}

Result<Trail> Matcher::trail(const std::string& entity, std::size_t limit, std::int64_t now,
                             std::size_t& scanned) const {
  const auto& tracks = space_->trails().tracks();
  const auto found = tracks.find(entity);
  if (found == tracks.end() || !visible(found->second, entity, now)) {
    const Entity* present = space_->find(entity);
    if (present == nullptr || !visible(*present) ||
        (is_withheld(*present) && !same_owner(present->profile->owner.agent, viewer_.agent)))
      return no_such_entity(selector_.space, entity);
    if (present->profile->trail() != Duration()) return Trail{};
    return failed(Code::kRejected,
                  fmt::format(R"(entity '{}' keeps no trail; its owner must set "trail")", entity));
  }
  const TrackView view{found->second,
                       viewer_,
                       {selector_, now},
                       now,
                       readable_since(entity, *found->second.profile)};
  Trail result{{}, view.track.profile->own_details->accuracy, view.truncated()};
  scanned += view.track.points.size();
  for (const TrailLog::Point& point : view.track.points)
    if (view.shows(point))
      append_point(result.points, {point.position, point.velocity, view.start_of(point),
                                   point.until == kNever ? 0 : point.until});
  if (limit > 0 && result.points.size() > limit) {
    result.points.erase(result.points.begin(),
                        result.points.end() - static_cast<std::ptrdiff_t>(limit));
    result.truncated = true;
  }
  return result;
}

Matches Matcher::visitors(std::size_t count, std::int64_t now, std::size_t& scanned) const {
  const Period period(selector_, now);
  // One extra sighting shows whether the result is truncated.
  const std::size_t wanted = count > 0 ? count : limits::kEntitiesPerCall + 1;
  Matches matches{{}, space_->trails().lacks_trail(period.since, now), now};
  std::vector<Sighting> found;
  const auto add = [&](Sighting seen) {
    found.push_back(std::move(seen));
    if (found.size() > 2 * wanted) keep_nearest(found, wanted);
  };
  for (const auto& [name, track] : space_->trails().tracks()) {
    scanned += track.points.size();
    const TrackView view{track, viewer_, period, now, readable_since(name, *track.profile)};
    // These tests come first, because distances and privacy checks cost much more.
    const auto is_candidate = [&](const TrailLog::Point& point) {
      return bounds_.contains(point.point) && view.is_in_period(point);
    };
    auto point = std::find_if(track.points.rbegin(), track.points.rend(), is_candidate);
    if ((point == track.points.rend() && !view.truncated()) || name == selector_.around ||
        !visible(track, name, now) || !passes_filters(*track.profile))
      continue;
    matches.truncated = matches.truncated || view.truncated();
    for (; point != track.points.rend(); ++point) {
      if (!is_candidate(*point) || !view.shows(*point)) continue;
      const std::optional<double> metres = locate(point->position, point->point);
      if (!metres) continue;
      add({name, point->position, point->velocity, *metres, point->updated,
           details_of(*track.profile)});
      break;
    }
  }
  // Of an entity without a trail, only the time since its last update is known.
  space_->index().search(bounds_, [&](const PointIndex::Item& item, const Vector& point) {
    ++scanned;
    const auto& entity = static_cast<const Entity&>(item);
    const Profile& profile = *entity.profile;
    if (profile.trail() != Duration() || entity.predicted() != nullptr ||
        *entity.name == selector_.around || !visible(entity) || !passes_filters(profile))
      return;
    const std::optional<double> metres = locate(entity.position, point);
    const std::int64_t readable = std::min(readable_since(*entity.name, profile), now);
    if (metres &&
        period.overlaps(is_steady(profile) ? std::max(entity.updated, readable) : now, now))
      add({*entity.name, entity.position, entity.velocity, *metres, entity.updated,
           details_of(profile)});
  });

  keep_nearest(found, wanted);
  std::size_t bytes = 0;
  for (Sighting& seen : found) {
    round(seen);
    if (!add_match(matches, bytes, std::move(seen))) break;
  }
  return matches;
}

}  // namespace waggle::presence
