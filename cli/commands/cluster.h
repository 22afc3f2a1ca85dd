#pragma once

#include "cli/args/options.h"
#include "cli/config/config.h"

namespace waggle::cli {

// `waggle cluster status`, `drain`, `move`, `remove-shard`, `import` and `snapshot`.
[[nodiscard]] int cluster_command(const CommandLine& line, const Config& config);

}  // namespace waggle::cli
