#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "features/claims/claims.h"
#include "features/claims/path_pattern.h"
#include "protocol/actor.h"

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

}  // namespace waggle::coord
