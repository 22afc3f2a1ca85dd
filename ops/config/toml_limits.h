#pragma once

// Checks that run before toml++ sees a file. The library limits nested values but not dotted keys,
// and recurses once for each part of a key.

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"

namespace waggle::cli {

inline constexpr std::size_t kTomlBytesMax = std::size_t{4} << 20;
inline constexpr std::size_t kTomlKeyPartsMax = 8;

// Checks the size, the encoding and the depth of keys. Errors: kRejected, "PATH:LINE: ...".
[[nodiscard]] Status check_toml_limits(std::string_view text, const std::string& path);

}  // namespace waggle::cli
