#pragma once

// Checks a value against the schema and the validation function of its policy.

#include <cstdint>

#include "base/ids.h"
#include "base/status.h"
#include "crdt/value.h"
#include "resolver/policy.h"

namespace waggle {

// Fails with kRejected and the cause. Adds its cost to `work`, in bytes of an equally long scan.
[[nodiscard]] Status validate_value(const Policy& policy, const Key& key, const Value& value,
                                    std::uint64_t& work);

}  // namespace waggle
