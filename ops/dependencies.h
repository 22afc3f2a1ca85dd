#pragma once

// Reads the argument "depends_on" of a write.

#include "ops/arguments.h"
#include "protocol/mutation.h"

namespace waggle::cli {

// Does nothing if the argument is absent.
[[nodiscard]] Status add_dependencies(const Arguments& arguments, Entry& entry);

}  // namespace waggle::cli
