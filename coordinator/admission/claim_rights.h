#pragma once

#include "coordinator/admission/access_control.h"
#include "features/claims/claims.h"
#include "protocol/actor.h"

namespace waggle::coord {

// Whether the session may renew or end a claim whose token it knows. Tokens are not secret.
[[nodiscard]] inline bool may_use_token(const Session& session, const Claim& claim) {
  if (claim.holder.agent == session.holder_id() || overrides_owner(session, claim.pattern))
    return true;
  if (is_anonymous(claim.holder.agent) && !claim.key.empty())
    return session.who != nullptr && claim.key == session.who->key;
  return acts_as_owner(session, claim.holder.agent);
}

}  // namespace waggle::coord
