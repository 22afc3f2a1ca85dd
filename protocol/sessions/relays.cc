#include "protocol/sessions/relays.h"

#include <cstddef>
#include <string_view>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "base/parse_number.h"

namespace waggle {

PeerId RelayedPeer::id() const {
  return PeerId(fmt::format(FMT_COMPILE("@{:x}/{:x}"), relay, client));
}

std::optional<RelayedPeer> RelayedPeer::of(const PeerId& peer) {
  const std::string_view name = peer.value();
  if (!name.starts_with('@')) return std::nullopt;
  const std::size_t slash = name.find('/');
  const auto link = parse_number<std::uint64_t>(name.substr(1, slash - 1), 16);
  const auto number = parse_number<std::uint64_t>(name.substr(slash + 1), 16);
  return link && number ? std::optional(RelayedPeer{*link, *number}) : std::nullopt;
}

}  // namespace waggle
