#pragma once

// The HTTP side of `waggle serve`.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cli/commands/commands.h"
#include "gateway/http/gateway.h"
#include "gateway/http/transport/listener.h"

namespace waggle::cli {

// The contents of the token and TLS files.
struct HttpCredentials {
  std::optional<gateway::http::TokenTable> tokens;
  gateway::http::TlsContext tls;
};
[[nodiscard]] Result<HttpCredentials> read_http_credentials(const Config& config);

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
  std::function<void(const AccessNote&)> on_access;
  gateway::http::CopyStamps& stamps;
};

// Serves until it is destroyed. The endpoint and the coordinator must outlive it.
class HttpService {
 public:
  HttpService(const HttpEndpoint& endpoint, const Config& config,
              const HttpCoordinator& coordinator);

  void reload(HttpCredentials credentials, AccessRulesPtr rules);

 private:
  gateway::http::Gateway gateway_;
  gateway::http::Listener listener_;
};

}  // namespace waggle::cli
