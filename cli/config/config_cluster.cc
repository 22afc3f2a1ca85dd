#include "cli/config/config_cluster.h"

#include <algorithm>
#include <string>

#include "cli/config/config_value.h"
#include "cluster/postgres/dialer.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

Status store_switch(const RawValue& raw, bool& setting) {
  if (const auto* flag = std::get_if<bool>(&raw.value)) {
    setting = *flag;
    return {};
  }
  std::string word;
  if (raw.typed || !as_choice(raw, {"true", "1", "false", "0"}, word))
    return expected_but("true or false", raw);
  setting = word == "true" || word == "1";
  return {};
}

}  // namespace

Status set_cluster_database(Config& config, const RawValue& raw) {
  const auto text = as_text(raw, "a PostgreSQL connection string");
  if (text)
    if (Status valid = cluster::check_conninfo(*text); !valid) return valid;
  return store(text, config.cluster.database);
}

Status set_cluster_single_database(Config& config, const RawValue& raw) {
  return store_switch(raw, config.cluster.single_database);
}

Status set_cluster_lower_security(Config& config, const RawValue& raw) {
  return store_switch(raw, config.cluster.lower_security);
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

Status set_cluster_shards(Config& config, const RawValue& raw) {
  return store(as_whole(raw, 1, cluster::kMaxShards), config.cluster.shards);
}

Status set_cluster_lease(Config& config, const RawValue& raw) {
  return store(as_duration(raw, kConfigSecond / 2, kConfigHour), config.cluster.lease_millis);
}

Status set_cluster_checkpoint_bytes(Config& config, const RawValue& raw) {
  return store(as_size(raw, 1, std::uint64_t{1} << 40, "a size from 1 to 1TiB"),
               config.cluster.checkpoint_bytes);
}

}  // namespace waggle::cli
