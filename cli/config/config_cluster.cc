
#include <algorithm>

#include "cli/config/setters.h"
#include "cluster/postgres/dialer.h"
#include "ops/config/config_value.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {

Status set_cluster_database(Config& config, const RawValue& raw) {
  const auto text = as_text(raw, "a PostgreSQL connection string");
  if (text)
    if (Status valid = cluster::check_conninfo(*text); !valid) return valid;
  return store(text, config.cluster.database);
}

Status set_cluster_node(Config& config, const RawValue& raw) {
  constexpr std::string_view kWanted = "a name of at most 255 ASCII characters without spaces";
  const auto name = as_text(raw, kWanted);
  const auto visible = [](char c) { return c > ' ' && c <= '~'; };
  if (name && (name->size() > 255 || !std::ranges::all_of(*name, visible)))
    return expected_but(kWanted, raw);
  return store(name, config.cluster.node);
}

Status set_cluster_advertise(Config& config, const RawValue& raw) {
  constexpr std::string_view kWanted = "a host name or IP address, without a port";
  const auto host = as_text(raw, kWanted);
  if (host && !host->empty() && !parse_dial("tcp://" + *host + ":1"))
    return expected_but(kWanted, raw);
  return store(host, config.cluster.advertise);
}

}  // namespace waggle::cli
