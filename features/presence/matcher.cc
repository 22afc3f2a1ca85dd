#include "features/presence/matcher.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "features/presence/checks.h"
#include "features/presence/codec.h"
#include "features/presence/limits.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::presence {
namespace {

// A search of an area gives up after this many entities whose broadcast does not reach the origin.
constexpr std::size_t kOutOfRangeLimit = 64;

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
    if (anchor == nullptr || anchor->absent() || !matcher.visible(*anchor) ||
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

bool add_match(Matches& matches, std::size_t& bytes, Sighting sighting) {
  bytes += encoded_size(sighting);
  if (bytes > kItemBytes || matches.entities.size() == limits::kEntitiesPerCall) {
    matches.truncated = true;
    return false;
  }
  matches.entities.push_back(std::move(sighting));
  return true;
}

bool Matcher::visible(const Entity& entity) const {
  const Profile& profile = *entity.profile;
  return (!profile.settings->privacy || discloses_to(profile, entity.rules(), viewer_.agent)) &&
         may_read(*entity.name);
}

bool Matcher::may_read(const std::string& entity) const {
  return reads_whole_space_ ||
         viewer_.rights->allows(Act::kRead, entity_key(selector_.space, entity));
}

const std::shared_ptr<const Details>& Matcher::details_of(const Profile& profile) const {
  const bool complete = profile.own_details == profile.public_details ||
                        same_owner(profile.owner.agent, viewer_.agent);
  return complete ? profile.own_details : profile.public_details;
}

bool Matcher::is_recent(std::int64_t updated, std::int64_t now) const {
  return updated >= selector_.since && (selector_.until == 0 || updated <= selector_.until) &&
         (selector_.max_age == Duration() || now - updated <= selector_.max_age.count());
}

bool Matcher::passes_filters(const Profile& profile) const {
  const Details& details = *details_of(profile);
  return details.confidence >= selector_.min_confidence &&
         is_listed(selector_.types, details.type) &&
         is_listed(selector_.statuses, details.status) &&
         std::ranges::all_of(selector_.attributes, [&](const auto& wanted) {
           const auto found = details.attributes.find(wanted.first);
           return found != details.attributes.end() && found->second == wanted.second;
         });
}

std::optional<double> Matcher::locate(const Position& position, const Vector& point) const {
  if (selector_.box && !contains(*selector_.box, position)) return std::nullopt;
  if (!origin_) return 0.0;
  const double metres =
      distance(origin_, position, std::sqrt(squared_distance(origin_point_, point)));
  if (metres > selector_.radius.value_or(kUnbounded)) return std::nullopt;
  return metres;
}

std::optional<std::uint8_t> Matcher::hops(const Entity& entity, double metres) const {
  const Details& details = *entity.profile->own_details;
  if (!limit_by_broadcast_ || !selector_.at || details.broadcast_radius == 0 ||
      metres <= details.broadcast_radius)
    return 0;
  if (details.max_propagation == 0) return std::nullopt;
  const Reach::Route* route = reach().routes().find(*entity.name);
  if (route == nullptr || route->hops > details.max_propagation) return std::nullopt;
  return route->hops;
}

// An entity that the viewer cannot see is no relay, or its effect would give it away.
const Reach& Matcher::reach() const {
  if (!reach_) {
    reach_.emplace(*space_, origin_, [this](const Entity& entity) { return visible(entity); });
    routing_cost_ += reach_->scanned();
  }
  return *reach_;
}

std::vector<std::string> Matcher::follow_relays() {
  if (!reach_) return {};
  const bool unchanged =
      reach_->follow(*space_, [this](const Entity& entity) { return visible(entity); });
  routing_cost_ += reach_->scanned();
  if (unchanged) return {};
  const Reach before = *std::exchange(reach_, std::nullopt);
  std::vector<std::string> changed = reach().differences(before);
  if (reach_->depth() == 0) reach_.reset();
  return changed;
}

std::optional<double> Matcher::match(const Entity& entity, std::int64_t now) const {
  if (!entity.indexed() || !visible(entity) || !is_recent(entity.updated, now) ||
      !passes_filters(*entity.profile))
    return std::nullopt;
  if (!selector_.around.empty() && *entity.name == selector_.around) return std::nullopt;
  const std::optional<double> metres = locate(entity.position, entity.point());
  return metres && hops(entity, *metres) ? metres : std::nullopt;
}

Sighting Matcher::sighting(const Entity& entity, double metres, std::int64_t now) const {
  Sighting seen{*entity.name,
                entity.position,
                entity.velocity,
                metres,
                entity.updated,
                details_of(*entity.profile),
                hops(entity, metres).value_or(0)};
  if (const Entity::Predicted* predicted = entity.predicted()) {
    seen.predicted = predicted->mark;
    seen.predicted->expires_in = Duration(std::max<std::int64_t>(predicted->mark.expires - now, 0));
  }
  round(seen);
  return seen;
}

void Matcher::round(Sighting& seen) const {
  if (selector_.resolution > 0) {
    seen.position = cell_center(seen.position, selector_.resolution);
    seen.velocity = {};
  }
  if (selector_.time_resolution != Duration())
    seen.updated -= seen.updated % selector_.time_resolution.count();
  if (selector_.attribute_resolution > 0)
    seen.details = with_rounded_attributes(*seen.details, selector_.attribute_resolution);
}

template <typename Visit>
bool Matcher::scan_area(Ball& ball, const Visit& visit) const {
  const bool may_give_up = space_->broadcasts() != nullptr && limit_by_broadcast_ && selector_.at;
  std::size_t out_of_range = 0;
  space_->index().search(ball, [&](const PointIndex::Item& item, const Vector& point) {
    const auto& entity = static_cast<const Entity&>(item);
    if (may_give_up) {
      const double radius = entity.profile->own_details->broadcast_radius;
      if (radius > 0 && !Ball{origin_point_, radius}.contains(point)) ++out_of_range;
      if (out_of_range > kOutOfRangeLimit) {
        ball.radius = 0;
        return;
      }
    }
    visit(entity);
  });
  return out_of_range <= kOutOfRangeLimit;
}

template <typename Visit>
void Matcher::scan_reach(const Ball& ball, const Visit& visit) const {
  for (const auto* reached : reach().routes().entries()) visit(*space_->find(reached->first));
  space_->broadcasts()->unlimited().search(ball, [&](const PointIndex::Item& node, const Vector&) {
    visit(BroadcastIndex::entity_of(node));
  });
}

std::vector<const Entity*> Matcher::all(std::int64_t now) const {
  std::vector<const Entity*> found;
  const auto consider = [&](const Entity& entity) {
    if (match(entity, now)) found.push_back(&entity);
  };
  if (Ball ball = bounds_; !scan_area(ball, consider)) {
    found.clear();
    scan_reach(bounds_, consider);
  }
  return found;
}

Matches Matcher::nearest(std::size_t count, std::int64_t now, std::size_t& scanned) const {
  // One extra candidate shows whether the result is truncated.
  const std::size_t wanted = count > 0 ? count : limits::kEntitiesPerCall + 1;
  const bool can_prune = origin_ && bounds_.center == origin_point_;
  std::vector<Candidate> best;  // a max-heap once it is full
  Ball ball = bounds_;
  const auto consider = [&](const Entity& entity) {
    ++scanned;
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
  };
  if (!scan_area(ball, consider)) {
    best.clear();
    ball = bounds_;
    scan_reach(ball, consider);
  }
  scanned += take_routing_cost();
  std::sort(best.begin(), best.end());

  Matches matches{{}, false, now};
  matches.entities.reserve(best.size());
  std::size_t bytes = 0;
  for (const Candidate& candidate : best)
    if (!add_match(matches, bytes, sighting(*candidate.entity, candidate.metres, now))) break;
  return matches;
}

}  // namespace waggle::presence
