#pragma once

// Converts command-line words to the JSON value of a parameter.

#include <string>
#include <vector>

#include "ops/input/parameter.h"

namespace waggle::cli {

[[nodiscard]] bool takes_many_words(const Parameter& parameter);
// `words` is not empty. The error does not name the parameter.
[[nodiscard]] Result<Json> parameter_value(const Parameter& parameter,
                                           const std::vector<std::string>& words);

}  // namespace waggle::cli
