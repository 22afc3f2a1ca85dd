#pragma once

// Finds a coordinator on the local network through UDP broadcasts (CZMQ's zbeacon). A beacon is
// only a hint about where to connect: the handshake still verifies the coordinator's key.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/status.h"
#include "runtime/io/keys/keys.h"

namespace waggle {

inline constexpr std::uint16_t kDefaultBeaconPort = 4600;
inline constexpr std::string_view kBeaconMagic = "WAGGLE1 ";

// The content of a beacon. It names no host: that is always the sender.
struct Announcement {
  std::uint16_t port = 0;
  std::string fingerprint;  // of the coordinator's key; empty if it has none

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static std::optional<Announcement> parse(std::string_view bytes);
};

// Announces a coordinator until it is destroyed.
class Beacon {
 public:
  virtual ~Beacon() = default;
};

// `endpoint` is the bound address, which other hosts must be able to reach.
[[nodiscard]] Result<std::unique_ptr<Beacon>> start_beacon(const std::string& endpoint,
                                                           const std::string& fingerprint,
                                                           std::uint16_t udp_port);

// Returns up to two endpoints that are announced with this fingerprint.
[[nodiscard]] Result<std::set<std::string>> search_beacons(const std::string& fingerprint,
                                                           std::uint16_t udp_port);

// Accepts an endpoint, "auto" or "auto:UDP_PORT".
[[nodiscard]] Status check_coordinator_address(std::string_view address);
// Returns an endpoint unchanged, and the default one for "". For "auto", waits up to 3 s for the
// one coordinator that has the key in `keys`, or no key if that is null.
[[nodiscard]] Result<std::string> resolve_coordinator(const std::string& address,
                                                      const LinkKeysPtr& keys);

}  // namespace waggle
