#include "cli/commands/serve_http.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/process/log.h"
#include "gateway/http/auth/revocations.h"
#include "runtime/io/keys/key_file.h"
#include "runtime/server/memory_budget.h"

namespace waggle::cli {
namespace {

Status check_http_exposure(const gateway::http::Authority& address, const Config& config,
                           bool insecure) {
  const bool remote = !address.is_loopback();
  const char* const reason = remote                      ? "its address is not loopback"
                             : !config.serve_key.empty() ? "the coordinator has a key"
                             : !config.http.allowed_hosts.empty()
                                 ? "http.allowed_hosts opens it to a proxy's clients"
                                 : nullptr;
  if (config.http.tokens.empty() && reason != nullptr)
    return failed(Code::kDenied,
                  fmt::format("HTTP needs bearer tokens because {}; create one with `waggle token "
                              "new AGENT --tokens FILE` and add --http-tokens FILE",
                              reason));
  if (!remote || !config.http.tls_cert.empty()) return {};
  if (!insecure)
    return failed(Code::kDenied,
                  fmt::format("HTTP on {} would send tokens unencrypted; add --http-tls-cert and "
                              "--http-tls-key, or --http-insecure on a trusted network",
                              address.text()));
  log_warning(fmt::format("HTTP on {} sends tokens and data unencrypted", address.text()));
  return {};
}

// Leaves memory and file descriptors for the store and for agents.
gateway::http::Settings server_settings(const Config& config) {
  constexpr std::int64_t kStoreFiles = 4'096;
  constexpr std::uint64_t kBudgetDivisor = 4;
  gateway::http::Settings settings = config.http;
  settings.memory = std::make_shared<gateway::http::ClientMemory>(
      measure_memory(config.memory_budget_bytes).budget / kBudgetDivisor);
  const std::int64_t limit = sysconf(_SC_OPEN_MAX);
  const std::int64_t share = std::max({(limit - kStoreFiles) / 2, limit / 8, std::int64_t{4}});
  settings.connections = std::min(settings.connections, static_cast<std::size_t>(share));
  return settings;
}

gateway::http::GatewayOptions gateway_options(const Config& config,
                                              const gateway::http::Settings& settings,
                                              const HttpCoordinator& coordinator) {
  gateway::http::GatewayOptions options;
  options.settings = settings;
  options.settings.users = coordinator.users;
  options.backend = coordinator.backend;
  options.stamps = &coordinator.stamps;
  options.client = {coordinator.endpoint, config.swarm, config.timeout_millis};
  options.client.one_shot = true;
  options.on_access = coordinator.on_access;
  options.log_request = log_debug;
  options.log_failure = log_error;
  return options;
}

Result<HttpCredentials> read_http_credentials(const Config& config) {
  const gateway::http::Settings& settings = config.http;
  HttpCredentials credentials;
  if (!settings.tokens.empty()) {
    Status read = credentials.token_files.read_tokens(config);
    if (read) read = credentials.token_files.read_revocations(config);
    if (!read) return std::unexpected(read.error());
    credentials.tokens = credentials.token_files.valid_tokens();
  }
  if (!settings.tls_cert.empty() && !settings.tls_key.empty()) {
    auto tls = gateway::http::load_tls(settings.tls_cert, settings.tls_key);
    if (!tls) return std::unexpected(tls.error());
    credentials.tls = *std::move(tls);
  }
  return credentials;
}

}  // namespace

Status TokenFiles::read_tokens(const Config& config) {
  const std::string& path = config.http.tokens;
  Result<KeyFileText> file = read_key_file(path);
  if (!file) return to_status(file);
  if (Status own = check_own(file->mode, path); !own) return own;
  Status skipped;
  listed_ = gateway::http::parse_tokens(file->text, path, &skipped).value();
  token_text_ = std::move(file->text);
  return skipped;
}

Status TokenFiles::read_revocations(const Config& config) {
  if (config.serve_key.empty()) return {};
  Result<KeyFileText> keys = read_key_file(config.authorized_keys_file());
  if (!keys) return keys.error().code == Code::kNotFound ? Status() : to_status(keys);
  if (Status own = check_own(keys->mode, config.authorized_keys_file()); !own) return own;
  authorized_text_ = std::move(keys->text);
  return {};
}

gateway::http::TokenTable TokenFiles::valid_tokens() const {
  gateway::http::TokenTable tokens = listed_;
  for (const IdentityPtr& who :
       gateway::http::remove_revoked(tokens, token_text_, authorized_text_))
    log_warning(
        fmt::format("{} belongs to agent '{}', whose key was revoked; remove it "
                    "with `waggle token revoke`",
                    who->key, who->agent.value()));
  return tokens;
}

std::string HttpEndpoint::url() const {
  return fmt::format("{}://{}", credentials.tls ? "https" : "http", socket.address.text());
}

Result<std::optional<HttpSettings>> read_http_settings(const CommandLine& line,
                                                       const Config& config,
                                                       const OnMissing& missing) {
  if (config.http.listen.empty()) {
    for (const auto& [name, value] : line.arguments.json().members())
      if (name.starts_with("http"))
        return failed(Code::kRejected, "the --http-* options need --http ADDRESS");
    return std::nullopt;
  }
  const auto address = gateway::http::parse_listen_address(config.http.listen);
  if (!address) return std::unexpected(address.error());
  Status safe = check_http_exposure(*address, config, line.arguments.flag("http_insecure"));
  if (!safe) safe = missing(safe.error());
  if (safe && config.http.tls_cert.empty() != config.http.tls_key.empty())
    safe = missing({Code::kRejected, "--http-tls-cert and --http-tls-key must be given together"});
  if (!safe) return std::unexpected(safe.error());
  auto credentials = read_http_credentials(config);
  if (!credentials) return std::unexpected(credentials.error());
  return HttpSettings{*address, *std::move(credentials)};
}

Result<std::unique_ptr<HttpEndpoint>> open_http(const std::optional<HttpSettings>& settings) {
  if (!settings) return nullptr;
  auto socket = gateway::http::listen_on(settings->address);
  if (!socket) return std::unexpected(socket.error());
  return std::make_unique<HttpEndpoint>(*std::move(socket), settings->credentials);
}

HttpService::HttpService(const HttpEndpoint& endpoint, const Config& config,
                         const HttpCoordinator& coordinator)
    : token_files_(endpoint.credentials.token_files),
      permissions_{endpoint.credentials.tokens, coordinator.rules},
      settings_(server_settings(config)),
      gateway_(gateway_options(config, settings_, coordinator), permissions_),
      listener_(endpoint.socket, settings_, endpoint.credentials.tls, gateway_) {}

void HttpService::set_tokens(TokenFiles files, gateway::http::TokenTable valid) {
  token_files_ = std::move(files);
  permissions_.tokens = std::move(valid);
  apply_permissions();
}

void HttpService::set_rules(AccessRulesPtr rules) {
  permissions_.rules = std::move(rules);
  apply_permissions();
}

void HttpService::apply_permissions() {
  gateway_.set_permissions(permissions_);
  listener_.interrupt_all();
}

}  // namespace waggle::cli
