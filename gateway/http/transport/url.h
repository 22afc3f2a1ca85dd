#pragma once

// The parts of a URL. Errors are kRejected.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

// HOST[:PORT], with an IPv6 address in brackets.
struct Authority {
  [[nodiscard]] bool is_ip_address() const;
  [[nodiscard]] bool is_loopback() const;
  [[nodiscard]] std::string text() const;

  std::string host;  // lower case, without brackets
  std::optional<std::uint16_t> port;
};
[[nodiscard]] Result<Authority> parse_authority(std::string_view text);
// Requires a port, and an IP address or "localhost". The result always has an IP address.
[[nodiscard]] Result<Authority> parse_listen_address(std::string_view text);

using QueryString = std::multimap<std::string, std::string>;

struct Target {
  std::string path;
  QueryString query;  // percent-decoded
};
[[nodiscard]] Result<Target> parse_target(std::string_view text);

}  // namespace waggle::gateway::http
