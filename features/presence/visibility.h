#pragma once

// Decides whether a reader may see an entity. A context rule is evaluated in two steps: its
// conditions on the entity and the time whenever those change, and its roles for each reader.

#include <cstdint>

#include "features/presence/limits.h"
#include "features/presence/past_access.h"
#include "features/presence/profile.h"
#include "protocol/sessions/access.h"

namespace waggle::presence {

struct Viewer {
  AgentId agent;
  RightsPtr rights = Rights::all();
  PastAccess past{};  // set only for queries about the past
};

// One bit for each of an entity's context rules.
using RuleSet = std::uint16_t;
static_assert(limits::kContextRules <= 8 * sizeof(RuleSet));

// The rules whose time, zone and status conditions hold. Only the disclosed position is used, so
// that appearing or disappearing reveals nothing more exact. To stay on the safe side, the zone of
// a deny rule extends by the entity's accuracy.
[[nodiscard]] RuleSet rules_in_force(const Profile& profile, const Position& disclosed,
                                     std::int64_t time);
// Combines the results for two states of one entity. It hides the entity if either of them does.
[[nodiscard]] RuleSet strictest(const Profile& profile, RuleSet one, RuleSet other);
// The next time at which the rules in force can change by themselves, or kNever.
[[nodiscard]] std::int64_t next_rule_change(const Profile& profile, std::int64_t time);

// Applies the allow and deny lists and the context rules. The owner always passes.
[[nodiscard]] bool discloses_to(const Profile& profile, RuleSet in_force, const AgentId& reader);

}  // namespace waggle::presence
