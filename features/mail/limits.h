#pragma once

// The bounds of messages.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace waggle::limits {

// Messages. Beyond: `rejected`. Of too many mailboxes, idle empty ones are forgotten.
inline constexpr std::size_t kMessageBytes = std::size_t{256} << 10;
inline constexpr std::size_t kMailboxMessages = 250'000;
inline constexpr std::size_t kMailboxBytes = std::size_t{64} << 20;
inline constexpr std::size_t kBroadcastBytes = std::size_t{32} << 20;  // all copies together
inline constexpr std::size_t kBroadcastRecipients = 60'000;
inline constexpr std::size_t kMessagesPerCall = 1'000;  // received or acknowledged
inline constexpr std::size_t kProfileStatusBytes = 1'024;

// What all of a swarm's mail may take of its state.
[[nodiscard]] constexpr std::uint64_t mail_quota(std::uint64_t state_bytes_max) {
  return state_bytes_max / 4;
}

}  // namespace waggle::limits
