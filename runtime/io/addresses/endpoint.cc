#include "runtime/io/addresses/endpoint.h"

#include <algorithm>
#include <optional>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <sys/un.h>

#include "base/hash.h"
#include "base/parse_number.h"

namespace waggle {

namespace {

constexpr std::size_t kPathBytes = sizeof(sockaddr_un::sun_path) - 1;
constexpr std::string_view kForms =
    "expected tcp://HOST:PORT or ipc://PATH, for example tcp://127.0.0.1:4600";

std::string in_quotes(std::string_view text) {
  return "'" + std::string(text) + "'";
}

bool all_of(std::string_view text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return absl::ascii_isalnum(c) || others.contains(c);
  });
}

bool is_host(std::string_view host) {
  if (host.starts_with('[')) {
    return host.size() > 2 && host.ends_with(']') && all_of(host.substr(1, host.size() - 2), ":.%");
  }
  return all_of(host, ".-_");
}

Result<Endpoint> parse_tcp(std::string_view rest, std::string_view text, bool listening) {
  const std::size_t colon = rest.rfind(':');
  if (colon == std::string_view::npos) {
    return failed(Code::kRejected, in_quotes(text) + " has no port; " + std::string(kForms));
  }
  const std::string_view host = rest.substr(0, colon);
  const std::string_view port = rest.substr(colon + 1);
  Endpoint endpoint{.kind = Endpoint::Kind::kTcp, .host = std::string(host), .path = {}};
  if (host == "localhost") endpoint.host = "127.0.0.1";
  if (!is_host(host) && !(listening && host == "*")) {
    return failed(Code::kRejected, in_quotes(host) + " in " + in_quotes(text) +
                                       " is not a valid host; expected a name, an IPv4 address or "
                                       "an IPv6 address in brackets");
  }
  if (listening && port == "*") return endpoint;
  const std::optional<std::uint16_t> number = parse_number<std::uint16_t>(port);
  if (!number || (*number == 0 && !listening)) {
    return failed(Code::kRejected,
                  in_quotes(port) + " in " + in_quotes(text) +
                      " is not a valid port; expected a number from 1 " +
                      (listening ? "to 65535, or * for any free port" : "to 65535"));
  }
  endpoint.port = *number;
  return endpoint;
}

Result<Endpoint> parse(std::string_view text, bool listening) {
  constexpr std::string_view kTcp = "tcp://";
  constexpr std::string_view kIpc = "ipc://";
  constexpr std::string_view kInproc = "inproc://";
  if (text.contains('\0')) {
    return failed(Code::kRejected, "the endpoint contains a NUL byte; " + std::string(kForms));
  }
  if (text.starts_with(kTcp)) return parse_tcp(text.substr(kTcp.size()), text, listening);
  if (text.contains(':') && !text.contains('/')) return parse_tcp(text, text, listening);
  const bool ipc = text.starts_with(kIpc);
  if (!ipc && !text.starts_with(kInproc)) {
    return failed(Code::kRejected,
                  in_quotes(text) + " is not a valid endpoint; " + std::string(kForms));
  }
  const std::string_view path = text.substr(ipc ? kIpc.size() : kInproc.size());
  const std::size_t longest = ipc ? kPathBytes : 200;
  if (path.empty() || path == "*" || path.size() > longest) {
    return failed(Code::kRejected, in_quotes(text) + " needs a " + (ipc ? "path" : "name") +
                                       " of 1 to " + std::to_string(longest) + " bytes");
  }
  return Endpoint{.kind = ipc ? Endpoint::Kind::kIpc : Endpoint::Kind::kInproc,
                  .host = {},
                  .path = std::string(path)};
}

// A swarm's name as part of a path: other characters than these are written %XX.
std::string path_part(const SwarmId& swarm) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  for (const char c : swarm.value()) {
    if (absl::ascii_isalnum(c) || c == '-' || c == '_') {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += '%';
      out += kDigits[byte >> 4];
      out += kDigits[byte & 15];
    }
  }
  return out;
}

std::string_view file_name(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string_view::npos ? path : path.substr(slash + 1);
}

// The comma that ends the first endpoint of a list. After a path, a scheme must follow it.
std::size_t find_separator(std::string_view list) {
  constexpr std::string_view kIpc = "ipc://";
  if (!list.starts_with(kIpc)) return list.find(',');
  const std::size_t next_scheme = list.find("://", kIpc.size());
  return next_scheme == std::string_view::npos ? next_scheme : list.rfind(',', next_scheme);
}

}  // namespace

std::string Endpoint::text() const {
  switch (kind) {
    case Kind::kTcp:
      return "tcp://" + host + ":" + (port == 0 ? "*" : std::to_string(port));
    case Kind::kIpc:
      return "ipc://" + path;
    case Kind::kInproc:
      return "inproc://" + path;
  }
  return {};
}

bool Endpoint::remote() const {
  if (kind != Kind::kTcp) return false;
  if (host == "[::1]" || host == "localhost") return false;
  // 127/8, written as an address: "127.evil.example" is a name.
  const bool address = host.find_first_not_of("0123456789.") == std::string::npos;
  return !(address && host.starts_with("127."));
}

Result<Endpoint> parse_listen(std::string_view text, bool allow_remote) {
  Result<Endpoint> endpoint = parse(text, true);
  if (endpoint && endpoint->remote() && !allow_remote) {
    return failed(Code::kDenied,
                  in_quotes(text) +
                      " is reachable from other machines without authentication; listen on "
                      "tcp://127.0.0.1:PORT or ipc://PATH, configure a coordinator key, or use "
                      "--insecure-listen on a trusted network");
  }
  return endpoint;
}

Result<Endpoint> parse_server_listen(std::string_view text, bool allow_remote) {
  Result<Endpoint> listen = parse_listen(text, allow_remote);
  if (listen && listen->kind == Endpoint::Kind::kInproc)
    return failed(Code::kRejected,
                  fmt::format("'{}': inproc endpoints are not supported; listen on tcp:// or "
                              "ipc:// (callers in this process need no endpoint)",
                              text));
  return listen;
}

Result<Endpoint> parse_dial(std::string_view text) {
  return parse(text, false);
}

Result<std::vector<Endpoint>> parse_dial_list(std::string_view text) {
  std::vector<Endpoint> endpoints;
  while (endpoints.size() < kMaxEndpoints) {
    const std::size_t comma = find_separator(text);
    const Result<Endpoint> endpoint = parse_dial(text.substr(0, comma));
    if (!endpoint) return std::unexpected(endpoint.error());
    if (std::ranges::find(endpoints, *endpoint) == endpoints.end()) endpoints.push_back(*endpoint);
    if (comma == std::string_view::npos) return endpoints;
    text.remove_prefix(std::min(text.find_first_not_of(' ', comma + 1), text.size()));
  }
  return failed(Code::kRejected,
                "expected at most " + std::to_string(kMaxEndpoints) + " endpoints");
}

Result<Endpoint> channel_endpoint(const Endpoint& listen, const SwarmId& swarm,
                                  std::uint16_t port) {
  Endpoint channel = listen;
  if (listen.kind == Endpoint::Kind::kTcp) {
    channel.port = port;
    return channel;
  }
  channel.path = listen.path + "." + path_part(swarm);
  if (channel.kind == Endpoint::Kind::kIpc && channel.path.size() > kPathBytes) {
    channel.path = listen.path + "." + to_hex(hash128(swarm.value()).low);
    if (channel.path.size() > kPathBytes) {
      return failed(Code::kRejected,
                    "the path of " + listen.text() +
                        " is too long for a swarm's broadcast socket; the limit is " +
                        std::to_string(kPathBytes - 17) + " bytes");
    }
  }
  return channel;
}

std::string channel_text(const Endpoint& channel) {
  if (channel.kind == Endpoint::Kind::kTcp) return "tcp:" + std::to_string(channel.port);
  return channel.text();
}

std::string_view channel_password(std::string_view channel) {
  const std::size_t end = channel.find_first_of("@:");
  return end != std::string_view::npos && channel[end] == '@' ? channel.substr(0, end) : "";
}

std::uint16_t channel_port(std::string_view channel) {
  constexpr std::string_view kPrefix = "tcp:";
  if (!channel.starts_with(kPrefix)) return 0;
  return parse_number<std::uint16_t>(channel.substr(kPrefix.size())).value_or(0);
}

Result<Endpoint> broadcast_endpoint(const Endpoint& dialled, std::string_view channel) {
  if (const std::string_view password = channel_password(channel); !password.empty())
    channel.remove_prefix(password.size() + 1);
  const auto refused = [&](std::string_view why) {
    return failed(Code::kRejected, "the coordinator at " + dialled.text() +
                                       " announced the invalid address " + in_quotes(channel) +
                                       " for its broadcasts: " + std::string(why));
  };
  Endpoint endpoint = dialled;
  if (dialled.kind == Endpoint::Kind::kTcp) {
    endpoint.port = channel_port(channel);
    if (endpoint.port == 0) return refused("expected tcp:PORT");
    return endpoint;
  }
  const Result<Endpoint> named = parse(channel, false);
  if (!named || named->kind != dialled.kind)
    return refused("expected the same transport as the coordinator's endpoint");
  if (named->kind == Endpoint::Kind::kInproc) return *named;
  const std::string_view name = file_name(named->path);
  if (name.empty() || name == "." || name == "..") return refused("expected a file name");
  const std::size_t directory = dialled.path.size() - file_name(dialled.path).size();
  endpoint.path = dialled.path.substr(0, directory) + std::string(name);
  if (endpoint.path.size() > kPathBytes) return refused("the local path is too long");
  return endpoint;
}

}  // namespace waggle
