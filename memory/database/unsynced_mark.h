#pragma once

// A file that exists while a store may have acknowledged commits that are not on disk yet. It names
// the machine's boot, because those commits survive the process but not the machine. The head
// marker cannot show such a loss: it is synced no earlier than the commits.

#include <cstdint>
#include <string>

#include "base/status.h"

namespace waggle {

enum class UnsyncedMark : std::uint8_t { kAbsent, kOfThisBoot, kOfAnotherBoot };

[[nodiscard]] UnsyncedMark read_unsynced_mark(const std::string& directory);
// Creates or removes the mark, durably.
[[nodiscard]] Status set_unsynced_mark(const std::string& directory, bool present);

}  // namespace waggle
