#pragma once

// The parameters that all writes of a key have, and how their arguments become a command.

#include <functional>
#include <string>
#include <vector>

#include "ops/operation.h"

namespace waggle::cli {

// Adds the parameters that every write has.
[[nodiscard]] std::vector<Parameter> keyed(std::vector<Parameter> own);
// For a write that leaves a value behind.
[[nodiscard]] std::vector<Parameter> updating(std::vector<Parameter> own);
// For a write that can also create the key.
[[nodiscard]] std::vector<Parameter> creating(std::vector<Parameter> own);

[[nodiscard]] Result<Expect> write_condition(const Arguments& arguments);
[[nodiscard]] Status set_write(Request& request, Op op);
// For a write that is derived from the key's current record.
[[nodiscard]] Status set_update(
    Request& request, std::function<Result<std::vector<Entry>>(Entry, const Record*)> derive,
    UpdateCommand command);
// The request's key, for a message.
[[nodiscard]] std::string shown_key(const Request& request);

}  // namespace waggle::cli
