#include "gateway/http/auth/origin.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/text.h"
#include "gateway/http/transport/url.h"

namespace waggle::gateway::http {

Status check_host_and_origin(const RequestHead& request,
                             const std::vector<std::string>& allowed_hosts,
                             const std::vector<std::string>& allowed_origins) {
  const Result<Authority> host = parse_authority(request.header("host"));
  if (!host) return failed(Code::kRejected, "the Host header: " + host.error().text);
  if (!host->is_ip_address() && !host->is_loopback() &&
      std::ranges::count(allowed_hosts, host->host) == 0)
    return failed(Code::kDenied, fmt::format("the host '{}' is not in http.allowed_hosts",
                                             printable(host->host, 255)));
  // Either scheme passes, because a proxy may terminate TLS.
  const std::string origin = lower_case(request.header("origin"));
  if (request.headers.contains("origin") && origin != "http://" + host->text() &&
      origin != "https://" + host->text() && std::ranges::count(allowed_origins, origin) == 0)
    return failed(
        Code::kDenied,
        fmt::format("cross-origin requests from '{}' are not allowed; see http.allowed_origins",
                    printable(origin, 255)));
  return {};
}

std::optional<std::string> parse_origin(std::string_view text) {
  constexpr std::string_view kSeparator = "://";
  if (text.ends_with('/')) text.remove_suffix(1);
  const std::size_t end = text.find(kSeparator);
  if (end == 0 || end == std::string_view::npos) return std::nullopt;
  const std::string scheme = lower_case(text.substr(0, end));
  Result<Authority> authority = parse_authority(text.substr(end + kSeparator.size()));
  if (!authority ||
      scheme.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789+-.") != std::string::npos)
    return std::nullopt;
  if ((scheme == "http" && authority->port == 80) || (scheme == "https" && authority->port == 443))
    authority->port.reset();
  return fmt::format("{}://{}", scheme, authority->text());
}

std::optional<Response> answer_preflight(const RequestHead& request) {
  if (request.method != "OPTIONS" || !request.headers.contains("origin") ||
      !request.headers.contains("access-control-request-method"))
    return std::nullopt;
  return Response{
      .status = 204,
      .headers = {{"Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, DELETE"},
                  {"Access-Control-Allow-Headers",
                   "Authorization, Content-Type, Idempotency-Key, Last-Event-ID, Waggle-Member, "
                   "Waggle-Upload, Mcp-Session-Id, MCP-Protocol-Version, Mcp-Method, Mcp-Name, "
                   "Content-Range, If-Range, Range"},
                  {"Access-Control-Max-Age", "600"}}};
}

void add_cors_headers(const RequestHead& request, const std::vector<std::string>& allowed_origins,
                      Response& response) {
  if (allowed_origins.empty()) return;
  response.headers["Vary"] = "Origin";
  const auto allowed = std::ranges::find(allowed_origins, lower_case(request.header("origin")));
  if (allowed == allowed_origins.end()) return;
  response.headers["Access-Control-Allow-Origin"] = *allowed;
  response.headers["Access-Control-Expose-Headers"] =
      "Allow, Date, ETag, Idempotent-Replayed, Retry-After, WWW-Authenticate, Mcp-Session-Id, "
      "MCP-Protocol-Version, Accept-Ranges, Content-Range, Waggle-Version";
}

}  // namespace waggle::gateway::http
