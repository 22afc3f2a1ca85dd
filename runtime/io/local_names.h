#pragma once

// The names that this process reports for the operation log.

#include <string>

namespace waggle {

// WAGGLE_USER, or else the login name.
[[nodiscard]] std::string local_user();
// WAGGLE_DEVICE, or else the host name.
[[nodiscard]] std::string local_device();

}  // namespace waggle
