#pragma once

// A file that exists while a store may have acknowledged commits that are not on disk yet.
// The head marker cannot show their loss: it is synced no earlier than the commits.

#include <string>

#include "base/status.h"

namespace waggle {

[[nodiscard]] bool has_unsynced_mark(const std::string& directory);
// Creates or removes the mark, durably.
[[nodiscard]] Status set_unsynced_mark(const std::string& directory, bool present);

}  // namespace waggle
