#pragma once

// Values as plain JSON, without the metadata of their types. Text is a string, a
// counter a number, a flag a boolean, a set, list or multi-register an array, and a map an object.

#include <string>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"
#include "crdt/value.h"

namespace waggle {

// Fails with kRejected for what JSON cannot hold, such as binary data, and names its path.
[[nodiscard]] Result<Json> to_document(const Register& value);
[[nodiscard]] Result<Json> to_document(const Value& value);
// The elements of a set or list, as an array.
[[nodiscard]] Result<Json> to_document(const std::vector<std::string>& elements);

}  // namespace waggle
