#pragma once

// The `schema` of a policy is either JSON text or the name of a file that holds it.

#include <string>

#include "base/status.h"
#include "cli/config/config.h"

namespace waggle::cli {

// Replaces a file name with the file's content. The name is relative to the configuration file.
[[nodiscard]] Status inline_schema_file(RawValue& setting, const std::string& config_path);

}  // namespace waggle::cli
