#pragma once

// What a refused mutation hands back to its writer.

#include <optional>
#include <span>

#include "protocol/writes/mutation.h"

namespace waggle {

// The register that an operation writes, to the key itself or to one of its fields.
[[nodiscard]] std::optional<Register> register_in(const Op& op);

// The value of a put, the operand of another operation, or for a group an object with one member
// for each key. A group that does not fit into one JSON value hands back only the entry for
// `refused`.
[[nodiscard]] std::optional<Register> returned_value(std::span<const Entry> entries,
                                                     const Key& refused);

struct ReturnedWrite {
  std::optional<Register> value;
  Key key{};  // empty if `value` is the object, which names the keys
};
// For a refusal that names none of the written keys: that object, also for a single entry. If it
// cannot be JSON, the value of the first entry that cannot be, or else of the first entry.
[[nodiscard]] ReturnedWrite returned_by_key(std::span<const Entry> entries);

}  // namespace waggle
