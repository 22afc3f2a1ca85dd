#pragma once

// Identifies HTTP callers. The coordinator authorizes their operations; metrics and probes do not
// pass through it, so they are filtered here.

#include <optional>

#include "base/metrics.h"
#include "gateway/http/auth/tokens.h"
#include "gateway/http/transport/message.h"
#include "protocol/sessions/access.h"

namespace waggle::gateway::http {

struct Permissions {
  // Returns null if tokens are not in use, and kDenied for a missing or unknown token.
  [[nodiscard]] Result<IdentityPtr> authenticate(const RequestHead& request) const;
  // Removes the series of swarms that the caller cannot read in full. If there are any, it returns
  // false and also removes the coordinator-wide series. An administrator of those swarms loses only
  // the byte counts, which would reveal the size of private writes. If no swarm has series, the
  // caller's rights in `own_swarm` decide.
  bool filter_metrics(const IdentityPtr& who, const SwarmId& own_swarm, MetricSet& metrics) const;

  std::optional<TokenTable> tokens;  // unset: callers are anonymous
  AccessRulesPtr rules;              // null: everything is allowed
};

// The name under which access rules know the caller.
[[nodiscard]] AgentId principal(const IdentityPtr& who);

}  // namespace waggle::gateway::http
