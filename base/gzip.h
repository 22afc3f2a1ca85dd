#pragma once

// The gzip format (RFC 1952), for base/packing.h.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace waggle {

[[nodiscard]] inline bool is_gzip(std::string_view bytes) {
  return bytes.starts_with("\x1f\x8b");
}
// Returns nothing if the result would exceed `bytes_max`. All sizes must be below 4 GiB.
[[nodiscard]] std::optional<std::string> gzip_compress(std::string_view bytes,
                                                       std::size_t bytes_max);
// Reads exactly one member. Fails with kRejected.
[[nodiscard]] Result<std::string> gzip_expand(std::string_view packed, std::size_t bytes_max);

}  // namespace waggle
