#include "cli/config/config.h"

#include <algorithm>
#include <cstdlib>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/parse_number.h"
#include "base/token_bucket.h"
#include "cli/config/config_digest.h"
#include "cli/config/pattern_hints.h"
#include "cli/config/schema_file.h"
#include "cli/config/setters.h"
#include "coordinator/schedules/schedule_document.h"
#include "features/presence/limits.h"
#include "ops/config/section_settings.h"
#include "ops/config/setting.h"
#include "ops/input/nearest.h"
#include "protocol/writes/shape.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

Status set_ports(Config& config, const RawValue& raw) {
  std::vector<std::int64_t> ports;
  if (const auto* list = std::get_if<std::vector<std::int64_t>>(&raw.value)) ports = *list;
  if (const auto* text = std::get_if<std::string>(&raw.value); text != nullptr && !raw.typed) {
    const std::size_t dash = std::min(text->find('-', 1), text->size());
    const auto low = parse_number<std::int64_t>(text->substr(0, dash));
    const auto high = parse_number<std::int64_t>(text->substr(std::min(dash + 1, text->size())));
    if (low && high) ports = {*low, *high};
  }
  const bool any_port = ports == std::vector<std::int64_t>{0, 0};
  if (ports.size() != 2 ||
      (!any_port && (ports[0] < 1 || ports[1] > 65'535 || ports[0] > ports[1])))
    return expected_but(raw.typed ? "two ports such as [4601, 4700], the lower first; [0, 0]: any"
                                  : "two ports such as 4601-4700, the lower first; 0-0: any",
                        raw);
  config.broadcast_port_low = static_cast<std::uint16_t>(ports[0]);
  config.broadcast_port_high = static_cast<std::uint16_t>(ports[1]);
  return {};
}

// ---- the table ---------------------------------------------------------------------------------

using Setting = ConfigSetting<Config>;

constexpr std::int64_t kRateMax = 1'000'000'000;
constexpr std::uint64_t kPeerQueueMin = std::uint64_t{5} << 20;  // a frame, and one behind it
constexpr std::uint64_t kPeerQueueMax = std::uint64_t{256} << 20;
static_assert(kPeerQueueMin > limits::kFrameBytes);

const Setting kServerSettings[] = {
    {"coordinator", "listen", "WAGGLE_LISTEN", "\"tcp://127.0.0.1:4600\"",
     "Endpoint for `waggle serve`: tcp://ADDRESS:PORT or ipc:///PATH. Port 0 picks a free port.\n"
     "An address that other machines can reach requires `key` or `waggle serve\n"
     "--insecure-listen`.",
     [](Config& config, const RawValue& raw) {
       return set_text(config.listen, raw, kEndpointExample,
                       [](const std::string& text) { return parse_listen(text, true); });
     }},
    {"coordinator", "data", "WAGGLE_DATA", nullptr,
     "Data directory. Default: $XDG_DATA_HOME/waggle/coordinator, usually\n"
     "~/.local/share/waggle/coordinator.",
     [](Config& config, const RawValue& raw) -> Status {
       const auto text = as_text(raw, "a directory such as \"/var/lib/waggle\"");
       if (text && text->empty()) return expected_but("a directory", raw);
       if (text) config.data = expand_home(*text);
       return text ? Status{} : std::unexpected(text.error());
     }},
    {"coordinator", "durability", "WAGGLE_DURABILITY", "\"sync\"",
     "\"sync\" flushes a write to disk before acknowledging it. \"written\" only passes it to\n"
     "the operating system, so a power failure may lose about the last second. Replies state\n"
     "the level.",
     [](Config& config, const RawValue& raw) {
       return store_choice(raw, config.sync, {"sync", "written"}, {true, false});
     }},
    {"coordinator", "broadcast_ports", "WAGGLE_BROADCAST_PORTS", "[0, 0]",
     "Port range for broadcast sockets; each swarm uses one port. [0, 0] picks free ports and\n"
     "reuses them after a restart where possible.",
     set_ports},
    {"coordinator", "allowed_users", "WAGGLE_ALLOWED_USERS", "[]",
     "Unix users that a coordinator or relay serves without keys or tokens, besides its own user\n"
     "and root. Give names, numeric ids, or \"*\" for everyone.",
     set_allowed_users},
    {"coordinator", "accept_relays", "WAGGLE_ACCEPT_RELAYS", "[]",
     "Names of the relays that may connect. With keys, these are the agent names of authorized\n"
     "keys. A relay is trusted to speak for every agent.",
     set_accept_relays},
    {"coordinator", "io_threads", "WAGGLE_IO_THREADS", "0",
     "Number of threads that send, receive and encrypt, in a coordinator, a shard or a relay.\n"
     "0 is one for every two cores, up to 8.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, 64), config.io_threads);
     }},
    {"coordinator", "disk_reserve", "WAGGLE_DISK_RESERVE", "\"256MiB\"",
     "Minimum free space on the data directory's file system; below it, new work is deferred\n"
     "(disk_full), but tasks still run and keys can be deleted. With less than 128MiB, a full\n"
     "disk may stop the coordinator, which then recovers at the next start.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw), config.disk_reserve_bytes);
     }},
    {"coordinator", "memory_budget", "WAGGLE_MEMORY_BUDGET", "\"0B\"",
     "Memory of the process at which writes that grow the state are deferred (state_full).\n"
     "0B is three quarters of its cgroup's limit, or of the machine's memory.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw), config.memory_budget_bytes);
     }},
    {"coordinator", "key", "WAGGLE_SERVE_KEY", "\"\"",
     "The coordinator's secret key file, from `waggle keys new`. Encrypts all connections and\n"
     "admits only authorized keys. Without it, see `allowed_users`.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.serve_key, raw, "/etc/waggle/coordinator.key");
     }},
    {"coordinator", "authorized_keys", "WAGGLE_AUTHORIZED_KEYS", "\"\"",
     "File of public keys that may connect, managed with `waggle keys authorize`. Reloaded when\n"
     "it changes. Default: authorized_keys in the directory of the coordinator's key.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.authorized_keys, raw, "/etc/waggle/authorized_keys");
     }},
    {"coordinator", "store_key", "WAGGLE_STORE_KEY", "\"\"",
     "Secret key file, from `waggle keys new`, that encrypts the data directory. It must be set\n"
     "when the store is created. Default: no encryption.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.store_key, raw, "/etc/waggle/store.key");
     }},
    {"coordinator", "access_log", "WAGGLE_ACCESS_LOG", "\"\"",
     "JSON Lines log of denied requests and administrative actions. Rotates through FILE.1 to\n"
     "FILE.3, about 64 MiB in total. Default: no log.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.access_log, raw, "/var/log/waggle/access.log");
     }},

    {"coordinator", "access_rules", "WAGGLE_ACCESS_RULES", "\"\"",
     "File of [[rule]] sections that grant permissions. Reloaded when it changes. Default:\n"
     "every connected client has all permissions.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.access_rules, raw, "/etc/waggle/access.toml");
     }},

    {"limits", "state_bytes_max", "WAGGLE_STATE_BYTES_MAX", "\"1GiB\"",
     "Maximum size of one swarm's state, which is held in memory. Writes that add more are\n"
     "deferred (state_full), but running tasks may exceed it so that the queue drains.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 1, UINT64_MAX, "a size above 0"), config.state_bytes_max);
     }},
    {"limits", "detached_bytes_max", "WAGGLE_DETACHED_BYTES_MAX", "\"16GiB\"",
     "Maximum size of one swarm's detached values and unfinished uploads, which are on disk.\n"
     "Further ones are refused (state_full).",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 1, UINT64_MAX, "a size above 0"), config.detached_bytes_max);
     }},
    {"limits", "tombstones_max", "WAGGLE_TOMBSTONES_MAX", "100000",
     "Maximum number of tombstones that a swarm keeps for delta sync. The oldest are dropped\n"
     "first; an agent that missed them receives a snapshot.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, 100'000'000), config.tombstones_max);
     }},
    {"limits", "tombstone_age", "WAGGLE_TOMBSTONE_AGE", "\"24h\"",
     "How long tombstones are kept for delta sync.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, kConfigSecond, 3'650 * 24 * kConfigHour),
                    config.tombstone_age_millis);
     }},
    {"limits", "ended_task_time", "WAGGLE_ENDED_TASK_TIME", "\"24h\"",
     "How long done and cancelled tasks are kept, with their results.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, kConfigSecond, 3'650 * 24 * kConfigHour),
                    config.ended_task_millis);
     }},
    {"limits", "ended_task_bytes", "WAGGLE_ENDED_TASK_BYTES", "\"32MiB\"",
     "Maximum size of a swarm's ended tasks without unread results; at most a quarter of\n"
     "state_bytes_max and a sixteenth of memory_budget. Beyond it, the oldest are deleted early.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 1, UINT64_MAX, "a size above 0"), config.ended_task_bytes);
     }},
    {"limits", "log_bytes", "WAGGLE_LOG_BYTES", "\"128MiB\"",
     "Size of the operation log of all swarms together, from 1MiB to 4GiB. Beyond it, the oldest\n"
     "history is discarded. A larger log takes longer to read at startup. In a cluster, it also\n"
     "limits each shard's replaced detached values.",
     [](Config& config, const RawValue& raw) -> Status {
       const auto size = as_size(raw);
       if (size && (*size < (std::uint64_t{1} << 20) || *size > (std::uint64_t{4} << 30)))
         return failed(Code::kRejected, "expected a size from 1MiB to 4GiB");
       return store(as_size(raw), config.history.bytes);
     }},
    {"limits", "log_age", "WAGGLE_LOG_AGE", "\"168h\"",
     "How long operations are kept for `waggle log`, restores and reverts.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, kConfigSecond, 3'650 * 24 * kConfigHour),
                    config.history.age_millis);
     }},
    {"limits", "messages_per_second", "WAGGLE_MESSAGES_PER_SECOND", "50000",
     "Message rate limit per agent id or client connection. All clients of a swarm share 8\n"
     "times this rate. Excess messages are refused (overloaded) with a retry delay; a peer that\n"
     "keeps sending is ignored. 0 disables the limit.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, kRateMax), config.limits.messages);
     }},
    {"limits", "writes_per_second", "WAGGLE_WRITES_PER_SECOND", "250000",
     "Write rate limit per agent. One message can carry many writes. 0 disables the limit.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, kRateMax), config.limits.writes);
     }},
    {"limits", "bytes_per_second", "WAGGLE_BYTES_PER_SECOND", "\"256MiB\"",
     "Rate limit on the bytes that an agent sends. 0 disables the limit.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 0, TokenBucket::kMax, "at most 1TiB"), config.limits.bytes);
     }},
    {"limits", "burst", "WAGGLE_BURST", "\"2s\"",
     "Burst window for the message, write and byte rate limits.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, 1, kConfigHour), config.limits.burst_millis);
     }},
    {"limits", "rounds", "WAGGLE_ROUNDS", "32",
     "Maximum number of unfinished sync rounds per agent, or for all clients of a swarm\n"
     "together. Further requests are refused (overloaded). 0 leaves only the coordinator-wide\n"
     "limit.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, 2 * limits::kOpenRounds), config.limits.rounds);
     }},
    {"limits", "keys", "WAGGLE_KEYS", "0",
     "Maximum number of keys in a swarm last written by one agent. Clients share 8 times this\n"
     "quota. Further new keys are rejected (too_many). 0 disables the limit.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, kRateMax), config.limits.keys);
     }},
    {"limits", "value_bytes", "WAGGLE_VALUE_BYTES", "\"1GiB\"",
     "Maximum size of a value (too_large). Only a register can have more than 1 MiB.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 1, kLargeValueBytes, "a size from 1 to 1GiB"),
                    config.limits.value_bytes);
     }},
    {"limits", "history", "WAGGLE_HISTORY", "64",
     "Maximum number of earlier versions kept per key, regardless of policy. 0 keeps none.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, limits::kHistoryVersions), config.limits.history);
     }},
    {"limits", "entities", "WAGGLE_ENTITIES", "1000000",
     "Maximum number of presence entities per swarm.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 1, limits::kEntities), config.limits.entities);
     }},
    {"limits", "peer_queue", "WAGGLE_PEER_QUEUE", "\"16MiB\"",
     "Send queue size per peer. A peer that overflows it misses messages and catches up by\n"
     "delta sync. Less than 16MiB may be too small for a swarm with large ephemeral values.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, kPeerQueueMin, kPeerQueueMax, "a size from 5MiB to 256MiB"),
                    config.peer_queue_bytes);
     }},

    {"timing", "heartbeat", "WAGGLE_HEARTBEAT", "\"5s\"",
     "Heartbeat interval. An agent is degraded after 3 missed heartbeats, critical after 6 and\n"
     "failed after 9.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, 50, kConfigHour), config.heartbeat_millis);
     }},
    {"timing", "round_timeout", "WAGGLE_ROUND_TIMEOUT", "\"10s\"",
     "Timeout for a sync round that specifies neither a timeout nor a priority.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, 1, 600 * kConfigSecond), config.round_timeout_millis);
     }},

    {"http", "listen", "WAGGLE_HTTP", "\"\"",
     "ADDRESS:PORT for the dashboard, the HTTP API, metrics and health checks. Default: no HTTP.",
     set_http_listen},
    {"http", "tokens", "WAGGLE_HTTP_TOKENS", "\"\"",
     "File of bearer tokens, managed with `waggle token`. Required if the coordinator has a key,\n"
     "the HTTP address is not loopback, or a proxy forwards requests. Reloaded when it changes.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.http.tokens, raw, "/etc/waggle/tokens");
     }},
    {"http", "tls_cert", "WAGGLE_HTTP_TLS_CERT", "\"\"",
     "PEM certificate chain for HTTPS. A non-loopback address requires it or `waggle serve\n"
     "--http-insecure`. Reloaded when it changes.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.http.tls_cert, raw, "/etc/waggle/cert.pem");
     }},
    {"http", "tls_key", "WAGGLE_HTTP_TLS_KEY", "\"\"",
     "Unencrypted PEM private key of the certificate.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.http.tls_key, raw, "/etc/waggle/key.pem");
     }},
    {"http", "allowed_hosts", "WAGGLE_HTTP_ALLOWED_HOSTS", "[]",
     "DNS names accepted in the Host header, besides localhost and IP addresses. In the\n"
     "environment, separate names with commas. Requires `tokens`.",
     set_http_allowed_hosts},
    {"http", "allowed_origins", "WAGGLE_HTTP_ALLOWED_ORIGINS", "[]",
     "Origins whose web pages may call the API (CORS), such as \"https://app.example\". In the\n"
     "environment, separate them with commas.",
     set_http_allowed_origins},
    {"http", "body_bytes", "WAGGLE_HTTP_BODY_BYTES", "\"4MiB\"", "Maximum size of a request body.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 1 << 10, 64 << 20, "a size from 1KiB to 64MiB"),
                    config.http.body_bytes);
     }},
    {"http", "result_bytes", "WAGGLE_HTTP_RESULT_BYTES", "\"128MiB\"",
     "Most data that one HTTP read may fetch, counting 1KiB extra per record. All reads in\n"
     "progress share 4 times this size.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw), config.http.result_bytes);
     }},
    {"http", "io_timeout", "WAGGLE_HTTP_IO_TIMEOUT", "\"10s\"",
     "Time for a client to send a request's headers, and each 4 KiB of a body in either direction.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, 100, kConfigHour), config.http.timeout_millis);
     }},
    {"http", "connections", "WAGGLE_HTTP_CONNECTIONS", "8192",
     "Maximum number of HTTP connections. Three quarters may wait or stream.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 4, 16'384), config.http.connections);
     }},
    {"http", "members", "WAGGLE_HTTP_MEMBERS", "5000",
     "Maximum number of memberships that HTTP clients hold on this server.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 0, 16'384), config.http.members);
     }},

    {"cluster", "database", "WAGGLE_CLUSTER", "\"\"",
     "PostgreSQL connection string. If set, `waggle serve` joins the cluster in that database.\n"
     "Keep the password in ~/.pgpass or PGPASSWORD.",
     set_cluster_database},
    {"cluster", "single_database", "WAGGLE_CLUSTER_SINGLE_DATABASE", "false",
     "Accept a database without synchronous replication or fsync. Acknowledged writes are then\n"
     "only as safe as that database's storage.",
     [](Config& config, const RawValue& raw) {
       return store_switch(raw, config.cluster.single_database);
     }},
    {"cluster", "lower_security", "WAGGLE_CLUSTER_LOWER_SECURITY", "false",
     "Replace the cluster's policies, schemas, access rules and keys by those of this node, "
     "even if\n"
     "it has none. Set it for one start only.",
     [](Config& config, const RawValue& raw) {
       return store_switch(raw, config.cluster.lower_security);
     }},
    {"cluster", "node", "WAGGLE_CLUSTER_NODE", "\"\"",
     "Unique name of this node. Default: HOST:PORT.", set_cluster_node},
    {"cluster", "advertise", "WAGGLE_CLUSTER_ADVERTISE", "\"\"",
     "Host to which clients are redirected. Default: the host of the listen address.",
     set_cluster_advertise},
    {"cluster", "shards", "WAGGLE_CLUSTER_SHARDS", "1",
     "A starting node adds shards until the cluster has this many. Existing swarms do not move.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 1, cluster::kMaxShards), config.cluster.shards);
     }},
    {"cluster", "lease", "WAGGLE_CLUSTER_LEASE", "\"5s\"",
     "How long this node may be silent before standbys take over its shards.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, kConfigSecond / 2, kConfigHour), config.cluster.lease_millis);
     }},
    {"cluster", "checkpoint_bytes", "WAGGLE_CLUSTER_CHECKPOINT_BYTES", "\"64MiB\"",
     "A shard's log is trimmed when it outgrows both this size and the last checkpoint.",
     [](Config& config, const RawValue& raw) {
       return store(as_size(raw, 1, std::uint64_t{1} << 40, "a size from 1 to 1TiB"),
                    config.cluster.checkpoint_bytes);
     }},

    {"snapshots", "directory", "WAGGLE_SNAPSHOT_DIR", "\"\"",
     "Directory in which `waggle serve` saves snapshots of its store, or of its whole cluster.\n"
     "Default: no scheduled snapshots.",
     [](Config& config, const RawValue& raw) {
       return set_file(config.snapshots.directory, raw, "/var/backups/waggle");
     }},
    {"snapshots", "interval", "WAGGLE_SNAPSHOT_INTERVAL", "\"1h\"", "Time between snapshots.",
     [](Config& config, const RawValue& raw) {
       return store(as_duration(raw, kConfigSecond, 366 * 24 * kConfigHour),
                    config.snapshots.interval_millis);
     }},
    {"snapshots", "keep", "WAGGLE_SNAPSHOT_KEEP", "24",
     "Number of snapshots to keep. The oldest is deleted once a new one has been verified.",
     [](Config& config, const RawValue& raw) {
       return store(as_whole(raw, 1, 10'000), config.snapshots.keep);
     }},

    {"log", "level", "WAGGLE_LOG_LEVEL", "\"info\"",
     "Lowest level that `waggle serve` logs: debug, info, warning or error.", set_log_level},
    {"log", "format", "WAGGLE_LOG_FORMAT", "\"text\"",
     "Log format of `waggle serve`: text, or json for one object per line.",
     [](Config& config, const RawValue& raw) {
       return store_choice(raw, config.log.json, {"text", "json"}, {false, true});
     }},
};

const std::vector<Setting> kSettings = [] {
  std::vector<Setting> all(std::begin(kServerSettings), std::end(kServerSettings));
  for (const ConfigSetting<ClientSettings>& one : client_setting_table())
    all.push_back({one.section, one.name, one.environment, one.shown, one.doc, one.set});
  return all;
}();

std::vector<std::string> section_names() {
  std::vector<std::string> names;
  for (const Setting& setting : kSettings)
    if (names.empty() || names.back() != setting.section) names.emplace_back(setting.section);
  names.emplace_back("policy");
  names.emplace_back("role");
  names.emplace_back("schedule");
  return names;
}

std::vector<std::string> names_in(std::string_view section) {
  std::vector<std::string> names;
  for (const Setting& setting : kSettings)
    if (section == setting.section) names.emplace_back(setting.name);
  if (section == "policy")
    for (const PolicySetting& setting : policy_settings()) names.emplace_back(setting.name);
  if (section == "role")
    for (const RoleSetting& setting : role_settings()) names.emplace_back(setting.name);
  if (section == "schedule")
    for (const auto& setting : schedule_settings()) names.emplace_back(setting.name);
  return names;
}

std::unexpected<Error> at(const std::string& path, std::uint32_t line, const std::string& text) {
  return failed(Code::kRejected, fmt::format("{}:{}: {}", path, line, text));
}

// The section in which a name would be known; for keys that stand in the wrong one.
std::string home_of(std::string_view name) {
  for (const Setting& setting : kSettings)
    if (name == setting.name) return setting.section;
  return {};
}

std::unexpected<Error> unknown_key(const std::string& path, const ConfigSection& section,
                                   const ConfigItem& item) {
  const std::string where = section.name.empty() ? std::string("before any section")
                                                 : fmt::format("in [{}]", section.name);
  std::string hint = did_you_mean(item.name, names_in(section.name));
  if (const std::string home = home_of(item.name); hint.empty() && !home.empty())
    hint = fmt::format("; move it to [{}]", home);
  if (hint.empty() && section.name.empty()) hint = did_you_mean(item.name, section_names());
  if (hint.empty()) hint = "; `waggle config default` lists the keys";
  return at(path, item.line, fmt::format("unknown key '{}' {}{}", item.name, where, hint));
}

template <typename Section>
Status apply_items(std::span<const SectionSetting<Section>> settings, const ConfigSection& section,
                   const std::string& path, Section& target) {
  for (const ConfigItem& item : section.items) {
    const auto setting = std::ranges::find(settings, item.name, &SectionSetting<Section>::name);
    if (setting == settings.end()) return unknown_key(path, section, item);
    if (const Status set = setting->set(target, item.value); !set)
      return at(path, item.line,
                fmt::format("{}.{}: {}", section.name, item.name, set.error().text));
  }
  return {};
}

Status apply_schedule(const ConfigSection& section, const std::string& path, Config& config) {
  Schedule schedule;
  schedule.swarm = SwarmId("default");
  schedule.keys = {Key("*")};
  if (Status set = apply_items(schedule_settings(), section, path, schedule); !set) return set;
  if (const Status added = add_schedule(std::move(schedule), config.schedules); !added)
    return at(path, section.line, added.error().text);
  return {};
}

void warn_of_agent_globs(const std::set<AgentId>& agents) {
  for (const AgentId& agent : agents) warn_if_glob("agent id in a policy or role", agent.value());
}

struct PolicyAtLine {
  Policy policy;
  std::size_t line;
};
using PoliciesByPrefix = std::multimap<std::string, PolicyAtLine>;

Status read_policy_section(const ConfigSection& section, const std::string& path, Config& config,
                           PoliciesByPrefix& policies) {
  ConfigSection inlined = section;
  for (ConfigItem& item : inlined.items)
    if (const Status read = item.name == "schema" ? inline_schema_file(item.value, path) : Status();
        !read)
      return at(path, item.line, "policy.schema: " + read.error().text);
  // `check_formats` modifies the schema, wherever it is written.
  std::ranges::stable_partition(
      inlined.items, [](const ConfigItem& item) { return item.name != "check_formats"; });
  Policy policy;
  if (Status set = apply_items(policy_settings(), inlined, path, policy); !set) return set;
  if (std::ranges::count(section.items, std::string("prefix"), &ConfigItem::name) == 0)
    return at(path, section.line,
              "this [[policy]] has no prefix; add one, or use prefix = \"\" for all keys");
  warn_if_glob("policy.prefix", policy.prefix);
  for (const auto& [agent, weight] : policy.weights) warn_if_glob("policy.weights", agent);
  warn_of_agent_globs(policy.voters);
  policy.strategy_named =
      std::ranges::count(section.items, std::string("strategy"), &ConfigItem::name) > 0;
  config.policy_sections[policy.prefix] = settings_json(section);
  config.cluster.digests.schemas += schema_digest_of(inlined);
  policies.emplace(policy.prefix, PolicyAtLine{policy, section.line});
  return {};
}

Status apply_role(const ConfigSection& section, const std::string& path, Config& config) {
  NamedRole role;
  if (Status set = apply_items(role_settings(), section, path, role); !set) return set;
  warn_of_agent_globs(role.role.agents);
  if (const Status added = config.policies.add_role(role.name, std::move(role.role)); !added)
    return at(path, section.line, added.error().text);
  return {};
}

}  // namespace

Status apply_document(const ConfigDocument& document, const std::string& path, Config& config) {
  const std::vector<std::string> sections = section_names();
  PoliciesByPrefix policies;
  for (const ConfigSection& section : document) {
    const bool known = section.name.empty() ||
                       std::find(sections.begin(), sections.end(), section.name) != sections.end();
    if (!known)
      return at(path, section.line,
                fmt::format("unknown section [{}]{}", section.name,
                            did_you_mean(section.name, sections)));
    const bool repeats =
        section.name == "policy" || section.name == "role" || section.name == "schedule";
    if (section.repeated != repeats)
      return at(path, section.line,
                section.repeated
                    ? fmt::format("[{}] cannot be repeated; use single brackets", section.name)
                    : fmt::format("a {0} is written [[{0}]], in double brackets", section.name));
    if (repeats) {
      const Status applied = section.name == "policy"
                                 ? read_policy_section(section, path, config, policies)
                             : section.name == "role" ? apply_role(section, path, config)
                                                      : apply_schedule(section, path, config);
      if (!applied) return applied;
      cluster::SettingDigests& digests = config.cluster.digests;
      (section.name == "schedule" ? digests.schedules : digests.policies) += digest_of(section);
      continue;
    }
    for (const ConfigItem& item : section.items) {
      const auto setting = std::find_if(
          std::begin(kSettings), std::end(kSettings),
          [&](const Setting& one) { return section.name == one.section && item.name == one.name; });
      if (setting == std::end(kSettings)) return unknown_key(path, section, item);
      if (Status set = apply_item(*setting, item, path, config); !set) return set;
    }
  }
  for (auto& [prefix, one] : policies)
    if (const Status added = config.policies.add(std::move(one.policy)); !added)
      return at(path, one.line, added.error().text);
  return {};
}

std::string Config::authorized_keys_file() const {
  if (!authorized_keys.empty() || serve_key.empty()) return authorized_keys;
  return serve_key.substr(0, serve_key.rfind('/') + 1) + "authorized_keys";
}

std::vector<std::pair<std::string, std::string>> environment_of(const Config& config) {
  std::vector<std::pair<std::string, std::string>> out = {
      {"WAGGLE_SWARM", config.swarm},
      {"WAGGLE_COORDINATOR", coordinator_or_default(config.coordinator)}};
  if (config.coordinator.empty()) out.emplace_back("WAGGLE_DEFAULT_ADDRESS", "1");
  if (!config.key.empty()) out.emplace_back("WAGGLE_KEY", config.key);
  if (!config.coordinator_key.empty())
    out.emplace_back("WAGGLE_COORDINATOR_KEY", config.coordinator_key);
  if (!config.group_keys.empty())
    out.emplace_back("WAGGLE_GROUP_KEYS", fmt::format("{}", fmt::join(config.group_keys, ":")));
  return out;
}

Status apply_environment(Config& config) {
  return apply_variables(kSettings, config);
}

Status apply_setting(std::string_view name, const std::string& text, Config& config) {
  for (const Setting& setting : kSettings) {
    if (name != fmt::format("{}.{}", setting.section, setting.name)) continue;
    const Status set = setting.set(config, {text, fmt::format("'{}'", text), false});
    return set ? set : failed(Code::kRejected, fmt::format("{}: {}", name, set.error().text));
  }
  return failed(Code::kInternal, fmt::format("unknown setting '{}'", name));
}

Result<Config> load_config(const std::optional<std::string>& path, std::string* used,
                           const NamedSettings& repository) {
  Config config;
  if (const Status applied = path ? apply_repository(repository, config) : Status(); !applied)
    return std::unexpected(applied.error());
  const std::string file = path ? *path : user_config_path();
  if (!file.empty()) {
    const auto document = read_config_file(file);
    if (!document) return std::unexpected(document.error());
    if (const Status applied = apply_document(*document, file, config); !applied)
      return std::unexpected(applied.error());
  }
  if (const Status applied = path ? Status() : apply_repository(repository, config); !applied)
    return std::unexpected(applied.error());
  if (const Status applied = apply_environment(config); !applied)
    return std::unexpected(applied.error());
  if (used != nullptr) *used = file;
  return config;
}

std::string default_config_text() {
  std::string text =
      "# Waggle configuration. Remove the leading '#' from a setting to change it.\n"
      "# Values are the defaults, except for `data` and repeated sections, which show examples.\n"
      "# Flags override WAGGLE_* environment variables, which override this file.\n"
      "# Validate a file with `waggle config check FILE`.\n";
  const auto comment = [&text](std::string_view doc) {
    while (!doc.empty()) {
      const std::size_t end = std::min(doc.find('\n'), doc.size());
      text += fmt::format("# {}\n", doc.substr(0, end));
      doc.remove_prefix(std::min(end + 1, doc.size()));
    }
  };
  std::string_view section;
  for (const Setting& setting : kSettings) {
    if (section != setting.section) text += fmt::format("\n[{}]\n", section = setting.section);
    text += '\n';
    comment(setting.doc);
    text += fmt::format("# environment: {}\n", setting.environment);
    text += fmt::format("#{} = {}\n", setting.name,
                        setting.shown == nullptr ? "\"/var/lib/waggle\"" : setting.shown);
  }
  const auto repeated = [&](std::string_view name, std::string_view purpose, const auto& settings) {
    text += fmt::format("\n# {} This section can be repeated.\n#[[{}]]\n", purpose, name);
    for (const auto& setting : settings) {
      text += '\n';
      comment(setting.doc);
      text += fmt::format("#{} = {}\n", setting.name, setting.shown);
    }
  };
  repeated("policy", "Policy for the keys under a prefix.", policy_settings());
  repeated("role", "A named group of agents, for votes and access rules.", role_settings());
  repeated("schedule", "A periodic sync round or a recurring task.", schedule_settings());
  return text;
}

}  // namespace waggle::cli
