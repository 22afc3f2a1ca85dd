#include "features/presence/visibility.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "features/presence/geometry.h"
#include "features/presence/privacy.h"
#include "features/presence/timetable.h"
#include "protocol/sessions/actor.h"

namespace waggle::presence {
namespace {

// True for every position within `margin` of the box, and for some beyond its corners. The exact
// distance takes over a hundred geodesics.
bool is_near_geographic_box(const Box& box, const Position& position, double margin) {
  constexpr double kShortestDegree = 110'570;  // metres
  const double degrees = margin / kShortestDegree;
  const double lat = position.coordinates[0];
  const double lon = position.coordinates[1];
  const double nearest_lat = std::clamp(lat, box.low.coordinates[0], box.high.coordinates[0]);
  if (std::abs(lat - nearest_lat) > degrees) return false;
  const double furthest_lat = std::abs(lat) + degrees;
  if (furthest_lat >= 90 || contains(box, Position::lat_lon(nearest_lat, lon))) return true;
  const auto is_near = [&](const Position& corner) {
    return std::abs(std::remainder(lon - corner.coordinates[1], 360)) <=
           degrees / std::cos(furthest_lat * std::numbers::pi / 180);
  };
  return is_near(box.low) || is_near(box.high);
}

// The zone's system was checked against that of the space, but may still be given as kPair.
bool is_within(const Zone& zone, const Position& position, double margin) {
  const auto adopted = [&](const Position& given) {
    return Position{position.system, given.coordinates};
  };
  if (!zone.box) return distance(adopted(zone.at), position) <= zone.radius + margin;
  const Box box{adopted(zone.box->low), adopted(zone.box->high)};
  if (contains(box, position)) return true;
  if (margin == 0) return false;
  return position.system == System::kWgs84 ? is_near_geographic_box(box, position, margin)
                                           : distance_to_box(box, position) <= margin;
}

bool has_role(const Profile::Roles& roles, const AgentId& reader) {
  return roles.empty() || std::ranges::any_of(roles, [&](const std::set<AgentId>* members) {
           return members->contains(reader) || members->contains(owner_name(reader));
         });
}

}  // namespace

RuleSet rules_in_force(const Profile& profile, const Position& disclosed, std::int64_t time) {
  const Details& details = *profile.own_details;
  unsigned in_force = 0;
  unsigned bit = 1;
  for (const ContextRule& rule : profile.rules()) {
    const bool denies = rule.effect == RuleEffect::kDeny;
    const double margin = denies ? details.accuracy : 0;
    if (is_open(rule.during, time, /*if_unknown=*/denies) &&
        (rule.statuses.empty() || std::ranges::count(rule.statuses, details.status) > 0) &&
        (!rule.zone || is_within(*rule.zone, disclosed, margin)))
      in_force |= bit;
    bit <<= 1;
  }
  return static_cast<RuleSet>(in_force);
}

RuleSet strictest(const Profile& profile, RuleSet one, RuleSet other) {
  unsigned denying = 0;
  for (std::size_t i = 0; i < profile.rules().size(); ++i)
    if (profile.rules()[i].effect == RuleEffect::kDeny) denying |= 1U << i;
  return static_cast<RuleSet>((one & other) | (static_cast<unsigned>(one | other) & denying));
}

std::int64_t next_rule_change(const Profile& profile, std::int64_t time) {
  std::int64_t next = kNever;
  for (const ContextRule& rule : profile.rules())
    next = std::min(next, next_change(rule.during, time));
  return next;
}

bool discloses_to(const Profile& profile, RuleSet in_force, const AgentId& reader) {
  const std::optional<Privacy>& privacy = profile.settings->privacy;
  if (!privacy || same_owner(profile.owner.agent, reader)) return true;
  if (!admits(*privacy, reader.value())) return false;
  bool needs_allow = false;
  bool allowed = false;
  for (std::size_t i = 0; i < privacy->rules.size(); ++i) {
    const bool applies = ((in_force >> i) & 1U) != 0 && has_role(profile.rule_roles[i], reader);
    if (privacy->rules[i].effect == RuleEffect::kAllow) {
      needs_allow = true;
      allowed = allowed || applies;
    } else if (applies) {
      return false;
    }
  }
  return allowed || !needs_allow;
}

}  // namespace waggle::presence
