#include "presence/matcher.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "presence/checks.h"
#include "presence/codec.h"
#include "presence/keys.h"
#include "presence/privacy.h"
#include "protocol/actor.h"

namespace waggle::presence {
namespace {

struct Candidate {
  double metres;
  const Entity* entity;

  bool operator<(const Candidate& other) const {
    return metres != other.metres ? metres < other.metres : *entity->name < *other.entity->name;
  }
};

bool is_listed(const std::vector<std::string>& wanted, const std::string& value) {
  return wanted.empty() || std::ranges::find(wanted, value) != wanted.end();
}

std::shared_ptr<const Details> with_rounded_attributes(Details details, double step) {
  for (auto& [name, value] : details.attributes) {
    auto* number = std::get_if<double>(&value);
    if (number != nullptr && std::isfinite(*number / step))
      *number = std::round(*number / step) * step;
  }
  return std::make_shared<const Details>(std::move(details));
}

}  // namespace

std::unexpected<Error> no_such_entity(std::string_view space, std::string_view entity) {
  return failed(Code::kNotFound, fmt::format("space '{}' has no entity '{}'", space, entity));
}

Matcher::Matcher(const Space& space, Selector selector, Viewer viewer)
    : space_(&space),
      selector_(std::move(selector)),
      viewer_(std::move(viewer)),
      reads_whole_space_(viewer_.rights->covers(Act::kRead, entity_key(selector_.space, "*"))) {}

Result<Matcher> Matcher::make(const Space& space, Selector selector, Viewer viewer) {
  if (const Status valid = adopt_system(selector, space.system()); !valid)
    return std::unexpected(valid.error());
  Matcher matcher(space, std::move(selector), std::move(viewer));
  Selector& area = matcher.selector_;
  if (!area.around.empty()) {
    const Entity* anchor = space.find(area.around);
    // An owner may search around an entity that k-anonymity withholds.
    if (anchor == nullptr || !matcher.visible(*anchor) ||
        (!anchor->indexed() && !same_owner(anchor->profile->owner.agent, matcher.viewer_.agent)))
      return no_such_entity(area.space, area.around);
    area.at = anchor->position;
  }
  matcher.origin_ = area.box && !area.at ? center_of(*area.box) : area.at;
  matcher.origin_point_ = point_of(matcher.origin_);
  matcher.bounds_ = {matcher.origin_point_, area.radius.value_or(kUnbounded)};
  if (area.box && reach_of(*area.box) < matcher.bounds_.radius)
    matcher.bounds_ = {point_of(center_of(*area.box)), reach_of(*area.box)};
  matcher.bounds_.radius += kSearchMargin;
  return matcher;
}

bool Matcher::visible(const Entity& entity) const {
  const Profile& profile = *entity.profile;
  const std::optional<Privacy>& privacy = profile.settings->privacy;
  if (privacy && !same_owner(profile.owner.agent, viewer_.agent) &&
      !admits(*privacy, viewer_.agent.value()))
    return false;
  return (reads_whole_space_ ||
          viewer_.rights->allows(Act::kRead, entity_key(selector_.space, *entity.name)));
}

const std::shared_ptr<const Details>& Matcher::details_of(const Entity& entity) const {
  const Profile& profile = *entity.profile;
  const bool complete = profile.own_details == profile.public_details ||
                        same_owner(profile.owner.agent, viewer_.agent);
  return complete ? profile.own_details : profile.public_details;
}

bool Matcher::passes_filters(const Entity& entity, std::int64_t now) const {
  if (entity.updated < selector_.since ||
      (selector_.until != 0 && entity.updated > selector_.until))
    return false;
  if (selector_.max_age != Duration() && now - entity.updated > selector_.max_age.count())
    return false;
  const Details& details = *details_of(entity);
  return details.confidence >= selector_.min_confidence &&
         is_listed(selector_.types, details.type) &&
         is_listed(selector_.statuses, details.status) &&
         std::ranges::all_of(selector_.attributes, [&](const auto& wanted) {
           const auto found = details.attributes.find(wanted.first);
           return found != details.attributes.end() && found->second == wanted.second;
         });
}

std::optional<double> Matcher::match(const Entity& entity, std::int64_t now) const {
  if (!entity.indexed() || !visible(entity) || !passes_filters(entity, now)) return std::nullopt;
  if (!selector_.around.empty() && *entity.name == selector_.around) return std::nullopt;
  if (selector_.box && !contains(*selector_.box, entity.position)) return std::nullopt;
  if (!origin_) return 0.0;
  const double metres = distance(origin_, entity.position,
                                 std::sqrt(squared_distance(origin_point_, entity.point())));
  const double broadcast_radius = entity.profile->own_details->broadcast_radius;
  if (metres > selector_.radius.value_or(kUnbounded) ||
      (limit_by_broadcast_ && selector_.at && broadcast_radius > 0 && metres > broadcast_radius))
    return std::nullopt;
  return metres;
}

Sighting Matcher::sighting(const Entity& entity, double metres) const {
  Sighting seen{*entity.name, entity.position, entity.velocity,
                metres,       entity.updated,  details_of(entity)};
  if (selector_.resolution > 0) {
    seen.position = cell_center(seen.position, selector_.resolution);
    seen.velocity = {};
  }
  if (selector_.time_resolution != Duration())
    seen.updated -= seen.updated % selector_.time_resolution.count();
  if (selector_.attribute_resolution > 0)
    seen.details = with_rounded_attributes(*seen.details, selector_.attribute_resolution);
  return seen;
}

Matches Matcher::nearest(std::size_t count, std::int64_t now, std::size_t& scanned) const {
  // One extra candidate shows whether the result is truncated.
  const std::size_t wanted = count > 0 ? count : limits::kEntitiesPerCall + 1;
  const bool can_prune = origin_ && bounds_.center == origin_point_;
  std::vector<Candidate> best;  // a max-heap once it is full
  Ball ball = bounds_;
  space_->index().search(ball, [&](const PointIndex::Item& item, const Vector&) {
    ++scanned;
    const auto& entity = static_cast<const Entity&>(item);
    const std::optional<double> metres = match(entity, now);
    if (!metres) return;
    const Candidate candidate{*metres, &entity};
    if (best.size() < wanted) {
      best.push_back(candidate);
      if (best.size() < wanted) return;
      std::make_heap(best.begin(), best.end());
    } else if (candidate < best.front()) {
      std::pop_heap(best.begin(), best.end());
      best.back() = candidate;
      std::push_heap(best.begin(), best.end());
    }
    if (can_prune) ball.radius = std::min(ball.radius, best.front().metres + kSearchMargin);
  });
  std::sort(best.begin(), best.end());

  Matches matches{{}, false, now};
  matches.entities.reserve(best.size());
  std::size_t bytes = 0;
  for (const Candidate& candidate : best) {
    Sighting seen = sighting(*candidate.entity, candidate.metres);
    bytes += encoded_size(seen);
    matches.truncated = bytes > kItemBytes || matches.entities.size() == limits::kEntitiesPerCall;
    if (matches.truncated) break;
    matches.entities.push_back(std::move(seen));
  }
  return matches;
}

}  // namespace waggle::presence
