#pragma once

#include <string_view>

namespace waggle {

// Identity::key starts with this if the identity was proved by an HTTP bearer token.
inline constexpr std::string_view kTokenIdentityPrefix = "token:";

}  // namespace waggle
