#pragma once

// The file of access rules: who may do what with which keys (protocol/sessions/access.h). It is
// TOML with any number of these sections:
//
//   [[rule]]
//   agents = ["planner", "worker-*"]   # ids or patterns of them; ["*"]: everybody who is let in
//   roles = ["expert"]                 # of the configuration's [[role]]; agents, roles or both
//   swarms = ["build"]                 # patterns ["*"]
//   keys = ["plan/*", "~task/*"]       # patterns ["*"]
//   allow = ["read", "write"]          # see Act
//
// Nobody may what no rule allows; a file without a rule allows nothing.

#include <string>

#include "base/hash.h"
#include "protocol/sessions/access.h"
#include "resolver/policy.h"

namespace waggle::cli {

// Errors: kNotFound; kRejected with file and line. `digest` receives that of the rules.
[[nodiscard]] Result<AccessRulesPtr> read_access_file(const std::string& path,
                                                      const Policies& policies,
                                                      Hash128* digest = nullptr);

}  // namespace waggle::cli
