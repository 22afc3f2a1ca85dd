#include "cli/commands/serve_settings.h"

#include <filesystem>
#include <functional>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/serve_cluster.h"
#include "cli/config/access_file.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "cluster/node_setup.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/server/server_keys.h"
#include "runtime/store_key_file.h"

namespace waggle::cli {
namespace {

CoordinatorRuntimeOptions runtime_options(const CommandLine& line, const Config& config) {
  CoordinatorRuntimeOptions options;
  options.listen = config.listen;
  options.key = config.serve_key;
  options.authorized_keys = config.authorized_keys_file();
  options.allow_remote = line.serve.insecure_listen;
  options.channel_port_low = config.broadcast_port_low;
  options.channel_port_high = config.broadcast_port_high;
  if (!line.serve.memory)
    options.data = config.data.empty() ? default_data_directory() : config.data;
  options.store_key = config.store_key;
  options.sync = config.sync;
  options.history = config.history;
  options.accept_rollback = line.serve.accept_rollback;
  options.disk_reserve_bytes = config.disk_reserve_bytes;
  options.memory_budget_bytes = config.memory_budget_bytes;
  options.on_alarm = [](const std::string& text) { log_error("ALARM: " + text); };
  options.on_alarm_over = [](const std::string& text) { say(text); };
  options.core.policies = config.policies;
  options.core.schedules = config.schedules;
  options.core.beat.interval_millis = config.heartbeat_millis;
  options.core.round_timeout_millis = config.round_timeout_millis;
  options.core.tombstone_millis = config.tombstone_age_millis;
  options.core.tombstones_max = config.tombstones_max;
  options.core.state_bytes_max = config.state_bytes_max;
  options.core.detached_bytes_max = config.detached_bytes_max;
  options.core.ended_task_millis = config.ended_task_millis;
  options.core.ended_task_bytes = config.ended_task_bytes;
  options.core.limits = config.limits;
  options.peer_queue_bytes = config.peer_queue_bytes;
  options.accept_relays = config.accept_relays;
  options.io_threads = config.io_threads;
  return options;
}

// Null if no snapshots are scheduled. `options` borrows the result.
Result<std::unique_ptr<SnapshotSchedule>> open_snapshot_schedule(
    const CommandLine& line, const Config& config, CoordinatorRuntimeOptions& options) {
  if (config.snapshots.directory.empty()) {
    if (line.arguments.has("snapshots.interval") || line.arguments.has("snapshots.keep"))
      return failed(Code::kRejected,
                    "--snapshot-interval and --snapshot-keep need --snapshot-dir DIR");
    return nullptr;
  }
  if (line.serve.memory)
    return failed(Code::kRejected, "scheduled snapshots need a data directory; omit --memory");
  Result<SnapshotTaker> taker = SnapshotTaker::open(config, options.data);
  if (!taker) return std::unexpected(taker.error());
  auto schedule = std::make_unique<SnapshotSchedule>(config.snapshots, *std::move(taker));
  options.counters = std::bind_front(&SnapshotSchedule::counters, schedule.get());
  return schedule;
}

Status check_usage(const CommandLine& line, const Config& config,
                   const CoordinatorRuntimeOptions& options, const OnMissing& missing) {
  Status valid = check_cluster_flags(line, config);
  if (const auto listen = parse_listen(options.listen, true); valid && !listen)
    return failed(Code::kRejected, "--listen: " + listen.error().text);
  if (valid && options.key.empty() && !config.authorized_keys.empty())
    valid = missing(
        {Code::kRejected, fmt::format("the authorized keys in '{}' have no effect without a "
                                      "coordinator key; add --key or remove the setting",
                                      config.authorized_keys)});
  if (valid && !line.serve.memory && options.data.empty())
    valid = missing(
        {Code::kRejected,
         "no data directory: neither HOME nor XDG_DATA_HOME is set; use --data DIR or --memory"});
  return valid;
}

Status check_listen_address(const Config& config, const CoordinatorRuntimeOptions& options,
                            const OnMissing& missing) {
  const Result<Endpoint> listen = parse_server_listen(options.listen, true);
  if (!listen) return to_status(listen);
  Status valid;
  const bool exposed = listen->remote() && options.key.empty();
  if (exposed && options.allow_remote)
    log_warning(fmt::format(
        "{} accepts connections from any host: no encryption, no authentication", listen->text()));
  else if (exposed)
    valid = missing(
        {Code::kDenied,
         fmt::format("'{}' is reachable from other machines, and without keys anyone could read "
                     "and write every swarm. Use --key (create one with `waggle keys new`), listen "
                     "on 127.0.0.1, or add --insecure-listen on a trusted network",
                     options.listen)});
  if (!valid || config.cluster.database.empty()) return valid;
  const Result<std::string> host = cluster::advertised_host(config.cluster, *listen);
  return !host && listen->remote() && config.cluster.advertise.empty() ? missing(host.error())
                                                                       : to_status(host);
}

// The mistakes that `serve` finds only by opening its keys, ports, store and access log.
Status check_without_opening(const Config& config, const ServeSettings& settings) {
  const CoordinatorRuntimeOptions& options = settings.options;
  Status readable = to_status(ServerKeys::open(options.key, options.authorized_keys, {}));
  if (readable) readable = to_status(read_store_key(options.store_key));
  if (!readable) return readable;
  std::error_code ignored;
  if (std::filesystem::is_regular_file(config.data, ignored))
    return failed(Code::kRejected, fmt::format("the data directory '{}' is a file", config.data));
  if (const auto listen = parse_listen(config.listen, true);
      listen && listen->port != 0 && settings.http && settings.http->address.port == listen->port &&
      settings.http->address.host == listen->host)
    return failed(Code::kRejected,
                  fmt::format("HTTP and the coordinator both use port {}", listen->port));
  // systemd creates it when the service starts.
  if (const auto logs = std::filesystem::path(config.access_log).parent_path();
      !logs.empty() && !std::filesystem::is_directory(logs, ignored))
    log_warning(
        fmt::format("serve will need the directory '{}' for its access log", logs.string()));
  return {};
}

}  // namespace

std::expected<ServeSettings, int> read_serve_settings(const CommandLine& line, const Config& config,
                                                      const OnMissing& missing) {
  CoordinatorRuntimeOptions options = runtime_options(line, config);
  if (const Status usage = check_usage(line, config, options, missing); !usage)
    return std::unexpected(fail_usage(usage.error().text, line.json));
  if (const Status valid = check_listen_address(config, options, missing); !valid)
    return std::unexpected(fail(valid.error(), line.json));
  Result<LocalUsers> users = LocalUsers::named(config.allowed_users);
  if (!users) return std::unexpected(fail_usage(users.error().text, line.json));
  options.users = *std::move(users);
  auto http = read_http_settings(line, config, missing);
  if (!http) return std::unexpected(fail(http.error(), line.json));
  cluster::ClusterOptions cluster = config.cluster;
  if (!config.access_rules.empty()) {
    Result<AccessRulesPtr> rules =
        read_access_file(config.access_rules, config.policies, &cluster.digests.access_rules);
    if (!rules) return std::unexpected(fail(rules.error(), line.json));
    options.core.access = std::move(*rules);
  }
  auto snapshots = open_snapshot_schedule(line, config, options);
  if (!snapshots) return std::unexpected(fail_usage(snapshots.error().text, line.json));
  return ServeSettings{std::move(options), std::move(cluster), *std::move(http),
                       *std::move(snapshots)};
}

int check_serve_settings(const CommandLine& line, const Config& config) {
  const auto settings = read_serve_settings(line, config, [](const Error& missing) {
    log_warning("serve will not start without more options: " + missing.text);
    return Status();
  });
  if (!settings) return settings.error();
  const Status usable = check_without_opening(config, *settings);
  return usable ? kExitDone : fail(usable.error(), line.json);
}

}  // namespace waggle::cli
