#pragma once

#include <memory>
#include <string>

#include "base/status.h"
#include "gateway/namespace.h"

struct ssl_ctx_st;

namespace waggle::gateway::http {

using TlsContext = std::shared_ptr<ssl_ctx_st>;

// Loads a PEM certificate chain and its unencrypted private key, for TLS 1.2 and later.
[[nodiscard]] Result<TlsContext> load_tls(const std::string& cert_file,
                                          const std::string& key_file);

}  // namespace waggle::gateway::http
