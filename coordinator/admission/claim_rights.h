#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/capacity.h"
#include "features/claims/claims.h"
#include "features/claims/path_pattern.h"
#include "protocol/keys/work_keys.h"
#include "protocol/sessions/actor.h"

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

// True if the claim is on a task, and the session holds it, acts for its holder or has its token.
// Mail and uploads cannot carry that token, nor can a write under a later, nested claim, so for
// them all anonymous clients count as one agent.
[[nodiscard]] inline bool works_on(const Session& session, const Claim& claim,
                                   std::optional<FenceToken> token) {
  const auto name_of = [&](const AgentId& id) {
    return token && *token < claim.token ? AgentId(shown_name(id)) : actor_name(id);
  };
  return is_task_key(claim.pattern) &&
         (claim.token == token || name_of(claim.holder.agent) == name_of(session.holder_id()));
}

[[nodiscard]] inline bool works_on_task(const Session& session, const Claims& claims,
                                        std::optional<FenceToken> token) {
  return std::ranges::any_of(claims.all(),
                             [&](const Claim* claim) { return works_on(session, *claim, token); });
}

// Marks the attempts that may fail because the session's request found no room. A client may run a
// command for its task, which can write under any name.
inline void note_lack_of_room(Capacity& capacity, const Session& session, const Claims& claims,
                              FenceToken token = {}) {
  for (const Claim* claim : claims.all())
    if (works_on(session, *claim, token) ||
        (is_task_key(claim->pattern) && is_client_agent(claim->holder.agent)))
      capacity.attempts_without_room().insert(claim->pattern);
}

}  // namespace waggle::coord
