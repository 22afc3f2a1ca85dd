#pragma once

// Converts between the routing ids of a ROUTER socket and the names of remote peers.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace waggle {

// Routing ids are any bytes; in a name they are written in hexadecimal.
[[nodiscard]] PeerId peer_of(std::string_view routing_id);
// A forwarded client is named after its link and its number on it.
[[nodiscard]] PeerId peer_of(std::string_view routing_id, std::uint64_t client);
// Empty: it is no name of a remote peer.
[[nodiscard]] std::string routing_id_of(const PeerId& peer);
[[nodiscard]] std::string reply_header_of(const PeerId& peer);

}  // namespace waggle
