#pragma once

// Validation of the [cluster] settings.

#include "cli/config/config.h"

namespace waggle::cli {

[[nodiscard]] Status set_cluster_database(Config& config, const RawValue& raw);
[[nodiscard]] Status set_cluster_node(Config& config, const RawValue& raw);
[[nodiscard]] Status set_cluster_advertise(Config& config, const RawValue& raw);

}  // namespace waggle::cli
