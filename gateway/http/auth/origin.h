#pragma once

// Keeps other web sites from reaching the server through a user's browser, unless their
// origins are allowed (CORS).

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/http/transport/message.h"

namespace waggle::gateway::http {

// Host must be an IP address, "localhost" or an allowed name, which defeats DNS rebinding. Origin,
// if present, must name the same host and port or be allowed, which defeats cross-site requests.
[[nodiscard]] Status check_host_and_origin(const RequestHead& request,
                                           const std::vector<std::string>& allowed_hosts,
                                           const std::vector<std::string>& allowed_origins = {});

// Returns SCHEME://HOST[:PORT] as a browser would send it, or nothing if the text is no origin.
[[nodiscard]] std::optional<std::string> parse_origin(std::string_view text);

// The answer to a CORS preflight, or nothing if the request is none. It needs no token.
// REQUIRES: the request passed check_host_and_origin().
[[nodiscard]] std::optional<Response> answer_preflight(const RequestHead& request);
// Lets a page of an allowed origin read the response.
void add_cors_headers(const RequestHead& request, const std::vector<std::string>& allowed_origins,
                      Response& response);

}  // namespace waggle::gateway::http
