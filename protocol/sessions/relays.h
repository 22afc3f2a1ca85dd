#pragma once

// What a coordinator knows about its relays, and how it names the peers behind them.

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"

namespace waggle {

struct RelayInfo {
  std::uint64_t number = 0;  // of its link; a relay that reconnects gets a new one
  std::string name;          // relays that share a key share their name
  std::string address;       // where it listens, by its own account
  std::uint64_t agents = 0;  // includes the commands that are connected
  std::int64_t since_wall_millis = 0;
  std::int64_t lost_wall_millis = 0;  // 0: it is connected
  bool full = false;  // it is connected, and has lacked room for a client in the last minute
};

struct RelayedPeer {
  std::uint64_t relay = 0;   // RelayInfo::number
  std::uint64_t client = 0;  // chosen by the relay

  // Short, so that its many copies need no allocation.
  [[nodiscard]] PeerId id() const;
  // Returns nothing if the peer is not behind a relay.
  [[nodiscard]] static std::optional<RelayedPeer> of(const PeerId& peer);
};

}  // namespace waggle
