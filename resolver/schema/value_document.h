#pragma once

// Values and operations as plain JSON, without the metadata of their types. Text is a string, a
// counter a number, a flag a boolean, a set, list or multi-register an array, and a map an object.

#include <optional>
#include <span>

#include "base/json/json_document.h"
#include "base/status.h"
#include "crdt/value.h"
#include "protocol/mutation.h"

namespace waggle {

// Fails with kRejected for what JSON cannot hold, such as binary data, and names its path.
[[nodiscard]] Result<JsonValue> to_document(const Register& value);
[[nodiscard]] Result<JsonValue> to_document(const Value& value);

// What a refused mutation hands back to its writer: the value of a put, the operand of another
// operation, or for a group an object with one member for each key. A group that does not fit into
// one JSON value hands back only the entry for `refused`.
[[nodiscard]] std::optional<Register> returned_value(std::span<const Entry> entries,
                                                     const Key& refused);

}  // namespace waggle
