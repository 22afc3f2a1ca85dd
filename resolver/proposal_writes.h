#pragma once

// A proposal's document quotes the values that it writes, so a purge of a key must also reach the
// proposals that name it. Both the coordinator and the store look for them.

#include <optional>
#include <string>
#include <string_view>

#include "protocol/keys/decision_keys.h"

namespace waggle {

[[nodiscard]] inline bool is_proposal_record(std::string_view key) {
  return key.starts_with(kProposalKeys);
}

// Returns the document with null for each value that it writes to the key. Returns nothing if it
// holds no such value.
[[nodiscard]] std::optional<std::string> without_written_values(std::string_view document,
                                                                std::string_view key);

}  // namespace waggle
