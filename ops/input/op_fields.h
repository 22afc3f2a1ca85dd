#pragma once

// Reading the fields of an operation that is a JSON object; what is missing or of the wrong type is
// refused with its name, what was expected and what came.

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/json/json_document.h"
#include "base/status.h"
#include "ops/input/arguments.h"
#include "protocol/writes/mutation.h"

namespace waggle::cli {

[[nodiscard]] std::unexpected<Error> wrong(std::string text);
[[nodiscard]] std::unexpected<Error> wrong_type(std::string_view name, std::string_view wanted,
                                                const Json& found);

[[nodiscard]] Result<std::string> text_of(const Json& object, std::string_view name);

// "elements": strings, objects, or {"base64":...} for bytes; in their order.
[[nodiscard]] Result<std::vector<std::string>> elements_of(const Json& object);
// A value as it is written in an operation: {"value":..., "type":"text|json|bytes", "base64":...}.
// A string without a type is text, every other value JSON, which is put into canonical form.
[[nodiscard]] Result<Register> register_of(const Json& object);

// Reads the argument "expires" of a write. Does nothing if it is absent.
[[nodiscard]] Status read_expiry(const Arguments& arguments, std::optional<std::int64_t>& millis);
// Reads the argument "depends_on" of a write. Does nothing if it is absent.
[[nodiscard]] Status add_dependencies(const Arguments& arguments,
                                      std::vector<Dependency>& dependencies);

}  // namespace waggle::cli
