#include "runtime/io/sockets/peer_names.h"

#include <cstddef>

#include "runtime/io/forwarding/link_header.h"

namespace waggle {
namespace {

constexpr std::string_view kRemotePeerPrefix = "zmq:";

// Decodes hexadecimal digits up to the first '/'.
std::string bytes_of_hex(std::string_view hex) {
  const auto digit = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
  std::string bytes;
  for (std::size_t i = 0; i + 1 < hex.size() && hex[i] != '/'; i += 2)
    bytes += static_cast<char>(digit(hex[i]) * 16 + digit(hex[i + 1]));
  return bytes;
}

}  // namespace

PeerId peer_of(std::string_view routing_id) {
  return PeerId(std::string(kRemotePeerPrefix) + hex_of(routing_id));
}

PeerId peer_of(std::string_view routing_id, std::uint64_t client) {
  return PeerId(peer_of(routing_id).value() + '/' + hex_of(encode_reply_header(client)));
}

std::string routing_id_of(const PeerId& peer) {
  const std::string_view name = peer.value();
  return name.starts_with(kRemotePeerPrefix) ? bytes_of_hex(name.substr(kRemotePeerPrefix.size()))
                                             : std::string();
}

std::string reply_header_of(const PeerId& peer) {
  const std::string_view name = peer.value();
  const std::size_t slash = name.find('/');
  return slash == std::string_view::npos ? std::string() : bytes_of_hex(name.substr(slash + 1));
}

}  // namespace waggle
