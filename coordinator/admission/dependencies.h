#pragma once

// Checks the versions that a mutation depends on, in the same step as its commit.

#include <optional>
#include <span>

#include "coordinator/admission/read_filter.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

// Returns the refusal, which names the first dependency that does not hold.
[[nodiscard]] std::optional<Outcome> check_dependencies(const StepContext& step,
                                                        const Ledger& ledger,
                                                        const ReadFilter& filter,
                                                        const Session& session, Epoch written_in,
                                                        std::span<const Dependency> dependencies);
// 0 if the key is absent.
[[nodiscard]] Revision live_version(const Ledger& ledger, const Key& key);

}  // namespace waggle::coord
