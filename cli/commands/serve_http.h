#pragma once

// The HTTP side of `waggle serve`.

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

struct HttpEndpoint {
  [[nodiscard]] std::string url() const;

  gateway::http::ListeningSocket socket;
  HttpCredentials credentials;
};
// Refuses unsafe settings, reads the files and binds the port. Returns null if HTTP is off.
[[nodiscard]] Result<std::unique_ptr<HttpEndpoint>> open_http(const CommandLine& line,
                                                              const Config& config);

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
