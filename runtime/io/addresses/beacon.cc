#include "runtime/io/addresses/beacon.h"

#include <charconv>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "runtime/io/addresses/endpoint.h"

namespace waggle {
namespace {

constexpr std::string_view kAuto = "auto";
constexpr std::string_view kAutoWithPort = "auto:";

std::optional<std::uint16_t> parse_port_number(std::string_view text) {
  std::uint16_t port = 0;
  std::from_chars(text.data(), text.data() + text.size(), port);
  if (port == 0 || std::to_string(port) != text) return std::nullopt;
  return port;
}

// Empty unless the address asks for discovery.
std::optional<std::uint16_t> discovery_port(std::string_view address) {
  if (address == kAuto) return kDefaultBeaconPort;
  if (!address.starts_with(kAutoWithPort)) return std::nullopt;
  return parse_port_number(address.substr(kAutoWithPort.size()));
}

}  // namespace

std::string Announcement::encode() const {
  return fmt::format("{}{} {}", kBeaconMagic, port, fingerprint);
}

std::optional<Announcement> Announcement::parse(std::string_view bytes) {
  if (!bytes.starts_with(kBeaconMagic)) return std::nullopt;
  bytes.remove_prefix(kBeaconMagic.size());
  const std::size_t space = bytes.find(' ');
  const std::optional<std::uint16_t> number = parse_port_number(bytes.substr(0, space));
  if (!number || space == std::string_view::npos) return std::nullopt;
  return Announcement{*number, std::string(bytes.substr(space + 1))};
}

Status check_coordinator_address(std::string_view address) {
  if (discovery_port(address)) return {};
  if (address.starts_with(kAutoWithPort))
    return failed(Code::kRejected, "expected auto:PORT with a UDP port between 1 and 65535");
  return to_status(parse_dial_list(address));
}

Result<std::string> resolve_coordinator(const std::string& address, const LinkKeysPtr& keys) {
  if (address.empty()) return coordinator_or_default(address);
  if (const Status valid = check_coordinator_address(address); !valid)
    return std::unexpected(valid.error());
  const std::optional<std::uint16_t> udp_port = discovery_port(address);
  if (!udp_port) return address;
  const std::string fingerprint = keys ? keys->coordinator.fingerprint() : "";
  const Result<std::set<std::string>> heard = search_beacons(fingerprint, *udp_port);
  if (!heard) return std::unexpected(heard.error());
  const std::set<std::string>& found = *heard;
  if (found.size() == 1) return *found.begin();
  if (found.empty()) {
    return failed(Code::kUnavailable,
                  fmt::format("no coordinator {} announced itself on UDP port {}; start one with "
                              "`waggle serve --beacon`, or check --coordinator-key",
                              keys ? "with the key " + fingerprint : "without a key", *udp_port));
  }
  return failed(
      Code::kRejected,
      fmt::format("more than one coordinator announced itself ({}); choose one with --coordinator",
                  fmt::join(found, ", ")));
}

}  // namespace waggle
