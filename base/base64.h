#pragma once

// Base64 with padding (RFC 4648).

#include <string>
#include <string_view>

#include "base/status.h"

namespace waggle {

[[nodiscard]] std::string to_base64(std::string_view bytes);
// Fails with kRejected.
[[nodiscard]] Result<std::string> from_base64(std::string_view text);

}  // namespace waggle
