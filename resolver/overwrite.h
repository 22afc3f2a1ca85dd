#pragma once

// Writes that discard the current value instead of merging with it: a replacement, which restores
// or imports a value of any type, and a purge.

#include "resolver/apply.h"

namespace waggle {

[[nodiscard]] bool is_purge(const Op& op);
[[nodiscard]] bool is_overwrite(const Op& op);
// The value that a replacement commits.
[[nodiscard]] Result<Value> replacement_value(const ReplaceOp& op, const Dot& dot, Hlc hlc);

// Like judge(), for an overwrite. Only a failed condition makes it a conflict.
[[nodiscard]] Verdict judge_overwrite(const Entry& entry, const Standing& standing,
                                      const Author& author, const Policies& policies);

}  // namespace waggle
