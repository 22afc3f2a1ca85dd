#pragma once

// Keeps other web sites from reaching the server through a user's browser.

#include <string>
#include <vector>

#include "gateway/http/transport/message.h"

namespace waggle::cli::http {

// Host must be an IP address, "localhost" or an allowed name, which defeats DNS rebinding. Origin,
// if present, must name the same host and port, which defeats cross-site requests.
[[nodiscard]] Status check_host_and_origin(const RequestHead& request,
                                           const std::vector<std::string>& allowed_hosts);

}  // namespace waggle::cli::http
