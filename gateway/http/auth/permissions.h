#pragma once

// Identifies HTTP callers. The coordinator authorizes their operations; metrics and probes do not
// pass through it, so they are filtered here.

#include <optional>

#include "base/metrics.h"
#include "gateway/http/auth/tokens.h"
#include "gateway/http/transport/message.h"
#include "protocol/access.h"

namespace waggle::cli::http {

struct Permissions {
  // Returns null if tokens are not in use, and kDenied for a missing or unknown token.
  [[nodiscard]] Result<IdentityPtr> authenticate(const RequestHead& request) const;
  // Removes the series of swarms that the caller cannot read in full. If there are any, it also
  // removes global byte counts, which would reveal the size of private writes, and returns false.
  bool filter_metrics(const IdentityPtr& who, MetricSet& metrics) const;

  std::optional<TokenTable> tokens;  // unset: callers are anonymous
  AccessRulesPtr rules;              // null: everything is allowed
};

// The name under which access rules know the caller.
[[nodiscard]] AgentId principal(const IdentityPtr& who);

}  // namespace waggle::cli::http
