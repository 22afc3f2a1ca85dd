#pragma once

#include <vector>

#include "ops/input/parameter.h"

namespace waggle::cli {

// Options of `waggle serve`. A parameter named "section.name" overrides that setting.
[[nodiscard]] inline std::vector<Parameter> serve_setting_parameters() {
  using enum ParameterType;
  return {
      {"coordinator.accept_relays", kString, "--accept-relays NAME,...",
       "Relays that may connect and speak for agents [WAGGLE_ACCEPT_RELAYS]"},
      {"http.listen", kString, "--http ADDRESS",
       "Serve the dashboard, the HTTP API and metrics, for example on 127.0.0.1:4680 "
       "[WAGGLE_HTTP]"},
      {"http.tokens", kString, "--http-tokens FILE",
       "Require a bearer token from `waggle token new` [WAGGLE_HTTP_TOKENS]"},
      {"http.tls_cert", kString, "--http-tls-cert FILE",
       "PEM certificate chain for HTTPS [WAGGLE_HTTP_TLS_CERT]"},
      {"http.tls_key", kString, "--http-tls-key FILE",
       "PEM private key for HTTPS [WAGGLE_HTTP_TLS_KEY]"},
      {"http.allowed_hosts", kString, "--http-allowed-hosts NAME,...",
       "DNS names by which HTTP clients may reach this server [WAGGLE_HTTP_ALLOWED_HOSTS]"},
      {"http.allowed_origins", kString, "--http-allowed-origins ORIGIN,...",
       "Origins whose web pages may call the HTTP API [WAGGLE_HTTP_ALLOWED_ORIGINS]"},
      {"http_insecure", kFlag, "--http-insecure", "Allow a non-loopback HTTP address without TLS"},
      {"snapshots.directory", kString, "--snapshot-dir DIR",
       "Save verified snapshots in this directory [WAGGLE_SNAPSHOT_DIR]"},
      {"snapshots.interval", kString, "--snapshot-interval TIME",
       "Time between snapshots [WAGGLE_SNAPSHOT_INTERVAL, 1h]"},
      {"snapshots.keep", kString, "--snapshot-keep N",
       "Number of snapshots to keep [WAGGLE_SNAPSHOT_KEEP, 24]"},
  };
}

// Options that `waggle serve` and `waggle relay` share.
[[nodiscard]] inline std::vector<Parameter> server_process_parameters() {
  using enum ParameterType;
  return {
      {"coordinator.allowed_users", kString, "--allowed-users USER,...",
       "Further Unix users to serve without keys or tokens [WAGGLE_ALLOWED_USERS]"},
      {"coordinator.io_threads", kString, "--io-threads N",
       "Number of network threads [WAGGLE_IO_THREADS, one for every two cores]"},
      Parameter{"log.level", kString, "--log-level", "Lowest level to log [WAGGLE_LOG_LEVEL, info]"}
          .one_of({"debug", "info", "warning", "error"}),
      Parameter{"log.format", kString, "--log-format", "Log format [WAGGLE_LOG_FORMAT, text]"}
          .one_of({"text", "json"}),
  };
}

}  // namespace waggle::cli
