#pragma once

// Checks the versions that a mutation depends on, in the same step as its commit.

#include <optional>

#include "coordinator/admission/read_filter.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

// Returns the refusal, which names the first dependency that does not hold.
[[nodiscard]] std::optional<Outcome> check_dependencies(const StepContext& step,
                                                        const Ledger& ledger,
                                                        const ReadFilter& filter,
                                                        const Session& session,
                                                        const Mutation& mutation);

}  // namespace waggle::coord
