#pragma once

// What a reader could read before it got its current rights. Times are wall-clock milliseconds.

#include <cstdint>
#include <vector>

#include "protocol/sessions/access.h"

namespace waggle::presence {

struct PastAccess {
  struct EarlierRights {
    RightsPtr rights;
    std::int64_t until;
  };

  std::vector<EarlierRights> earlier{};  // newest first
  std::int64_t known_since = 0;          // it may have had no access before
};

}  // namespace waggle::presence
