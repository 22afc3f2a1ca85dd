#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "features/claims/claims.h"
#include "features/claims/path_pattern.h"
#include "protocol/actor.h"
#include "protocol/work_keys.h"

namespace waggle::coord {

// The names by which access rules know a claim: a list needs the permission for each of its paths.
[[nodiscard]] inline std::vector<std::string> names_in_rules(const Claim& claim) {
  std::vector<std::string> names;
  for (const std::string& pattern : claim.extent()) names.push_back(without_file_mark(pattern));
  return names;
}

[[nodiscard]] inline bool may_claim(const Session& session, const Claim& claim) {
  return std::ranges::all_of(names_in_rules(claim), [&](const std::string& name) {
    return session.rights->covers(Act::kClaim, name);
  });
}

// Whether the session may renew or end a claim whose token it knows. Tokens are not secret.
[[nodiscard]] inline bool may_use_token(const Session& session, const Claim& claim) {
  const auto overrides = [&](const std::string& name) { return overrides_owner(session, name); };
  if (claim.holder.agent == session.holder_id() ||
      std::ranges::all_of(names_in_rules(claim), overrides))
    return true;
  if (is_anonymous(claim.holder.agent) && !claim.key.empty())
    return session.who != nullptr && claim.key == session.who->key;
  return acts_as_owner(session, claim.holder.agent);
}

// True if the session holds a task, acts for an agent that does, or has a task's token. Mail and
// uploads cannot carry a token, so for them all anonymous clients count as one agent.
[[nodiscard]] inline bool works_on_task(const Session& session, const Claims& claims,
                                        std::optional<FenceToken> token) {
  const auto name_of = [&](const AgentId& id) {
    return token ? AgentId(shown_name(id)) : actor_name(id);
  };
  const AgentId name = name_of(session.holder_id());
  return std::ranges::any_of(claims.all(), [&](const Claim* claim) {
    return is_task_key(claim->pattern) &&
           (claim->token == token || name_of(claim->holder.agent) == name);
  });
}

}  // namespace waggle::coord
