#pragma once

// Setters for the [http], [log] and [cluster] sections, and for other lists of names.

#include "cli/config/config.h"

namespace waggle::cli {

[[nodiscard]] Status set_http_listen(Config& config, const RawValue& raw);
[[nodiscard]] Status set_http_allowed_hosts(Config& config, const RawValue& raw);
[[nodiscard]] Status set_http_allowed_origins(Config& config, const RawValue& raw);
[[nodiscard]] Status set_accept_relays(Config& config, const RawValue& raw);
[[nodiscard]] Status set_allowed_users(Config& config, const RawValue& raw);
[[nodiscard]] Status set_log_level(Config& config, const RawValue& raw);

[[nodiscard]] Status set_cluster_database(Config& config, const RawValue& raw);
[[nodiscard]] Status set_cluster_node(Config& config, const RawValue& raw);
[[nodiscard]] Status set_cluster_advertise(Config& config, const RawValue& raw);

}  // namespace waggle::cli
