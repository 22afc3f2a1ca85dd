#pragma once

// The flags of `waggle agent run` that make it a partial replica.

#include <optional>
#include <vector>

#include "cli/args/options.h"
#include "ops/input/parameter.h"
#include "protocol/sessions/subscription.h"

namespace waggle::cli {

[[nodiscard]] std::vector<Parameter> partial_replica_parameters();
// Empty for a full replica.
[[nodiscard]] Result<std::optional<PartialReplicaOptions>> partial_replica_from(
    const CommandLine& line);

}  // namespace waggle::cli
