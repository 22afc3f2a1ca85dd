#pragma once

// The HTTP side of `waggle serve`.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cli/commands/commands.h"
#include "gateway/http/gateway.h"
#include "gateway/http/transport/listener.h"

namespace waggle::cli {

// The last readable contents of the two files that decide which tokens are valid.
class TokenFiles {
 public:
  // An invalid line is an error, but the other lines apply. Any other failure changes nothing.
  [[nodiscard]] Status read_tokens(const Config& config);
  [[nodiscard]] Status read_revocations(const Config& config);
  // Leaves out the tokens that were revoked together with their agent's key.
  [[nodiscard]] gateway::http::TokenTable valid_tokens() const;

 private:
  gateway::http::TokenTable listed_;
  std::string token_text_;
  std::string authorized_text_;
};

struct HttpCredentials {
  TokenFiles token_files;
  std::optional<gateway::http::TokenTable> tokens;
  gateway::http::TlsContext tls;
};

// Gets an error that a further option of `serve` would cure, and decides whether it is fatal.
using OnMissing = std::function<Status(const Error&)>;

struct HttpSettings {
  gateway::http::Authority address;
  HttpCredentials credentials;
};
// Refuses unsafe settings and reads the files. Returns nothing if HTTP is off.
[[nodiscard]] Result<std::optional<HttpSettings>> read_http_settings(const CommandLine& line,
                                                                     const Config& config,
                                                                     const OnMissing& missing);

struct HttpEndpoint {
  [[nodiscard]] std::string url() const;

  gateway::http::ListeningSocket socket;
  HttpCredentials credentials;
};
// Binds the port. Returns null if HTTP is off.
[[nodiscard]] Result<std::unique_ptr<HttpEndpoint>> open_http(
    const std::optional<HttpSettings>& settings);

struct HttpCoordinator {
  std::string endpoint;
  Backend backend;
  AccessRulesPtr rules;
  LocalUsers users;
  std::function<void(const AccessNote&)> on_access;
  gateway::http::CopyStamps& stamps;
};

// Serves until it is destroyed. The endpoint and the coordinator must outlive it.
class HttpService {
 public:
  HttpService(const HttpEndpoint& endpoint, const Config& config,
              const HttpCoordinator& coordinator);

  // One thread calls these.
  [[nodiscard]] const TokenFiles& token_files() const { return token_files_; }
  void set_tokens(TokenFiles files, gateway::http::TokenTable valid);
  void set_rules(AccessRulesPtr rules);
  void set_tls(gateway::http::TlsContext tls) { listener_.set_tls(std::move(tls)); }

 private:
  void apply_permissions();

  TokenFiles token_files_;
  gateway::http::Permissions permissions_;
  const gateway::http::Settings settings_;
  gateway::http::Gateway gateway_;
  gateway::http::Listener listener_;
};

}  // namespace waggle::cli
