#pragma once

// Describes how a text has changed since a revision, for a reader that has it at that revision.

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"

namespace waggle {

// The steps cover the earlier text and the new one from start to end.
struct TextSteps {
  enum class Kind : std::uint8_t {
    kKeep,
    kErase,
    kInsert,
    // The next units that the reader has inserted itself, without those that it has erased again.
    kOwn,
    kOwnErased,  // the same, but another writer has erased them
  };
  struct Step {
    Kind kind = Kind::kKeep;
    std::uint64_t units = 0;
    std::string text{};  // of kInsert
  };

  std::vector<Step> steps;
  Seq own_through;  // the reader's last write among the changes
};

}  // namespace waggle
