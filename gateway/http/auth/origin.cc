#include "gateway/http/auth/origin.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/text.h"
#include "gateway/http/transport/url.h"

namespace waggle::cli::http {

Status check_host_and_origin(const RequestHead& request,
                             const std::vector<std::string>& allowed_hosts) {
  const Result<Authority> host = parse_authority(request.header("host"));
  if (!host) return failed(Code::kRejected, "the Host header: " + host.error().text);
  if (!host->is_ip_address() && !host->is_loopback() &&
      std::ranges::count(allowed_hosts, host->host) == 0)
    return failed(Code::kDenied, fmt::format("the host '{}' is not in http.allowed_hosts",
                                             printable(host->host, 255)));
  // Either scheme passes, because a proxy may terminate TLS.
  const std::string origin = lower_case(request.header("origin"));
  if (request.headers.contains("origin") && origin != "http://" + host->text() &&
      origin != "https://" + host->text())
    return failed(Code::kDenied, fmt::format("cross-origin requests from '{}' are not allowed",
                                             printable(origin, 255)));
  return {};
}

}  // namespace waggle::cli::http
