#pragma once

// A command's words and a language model's strings have no type. Such a value is stored as text,
// unless it is JSON and replaces JSON. The caller reads the keys, and these functions do the rest.

#include <string>
#include <vector>

#include "ops/input/arguments.h"
#include "ops/operation.h"

namespace waggle::cli {

// True for a put or `setfield` that names no type.
[[nodiscard]] bool is_untyped_put(const Operation& operation, const Arguments& arguments);
// The keys whose current type decides how the call's values are stored.
[[nodiscard]] std::vector<std::string> keys_to_type(const Operation& operation,
                                                    const Arguments& arguments);
// The type of what the call replaces. `record` is the reply of `get` with the call's field.
[[nodiscard]] std::string replaced_type(const Json& record, const Arguments& arguments);
// Makes the value for `key` JSON. Fails with kRejected if it is a document with a syntax error.
[[nodiscard]] Status store_as_json(const std::string& key, Arguments& arguments);

}  // namespace waggle::cli
