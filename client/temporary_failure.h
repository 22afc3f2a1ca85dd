#pragma once

#include "base/status.h"

namespace waggle {

// True if a request that has failed with this code may succeed when it is repeated.
[[nodiscard]] constexpr bool is_temporary(Code code) {
  return code == Code::kUnavailable || code == Code::kTimeout || code == Code::kOverloaded;
}

}  // namespace waggle
