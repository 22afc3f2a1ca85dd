#pragma once

// Decides who may see an entity and which position they see.

#include <cstdint>
#include <string_view>

#include <waggle/presence_types.h>

namespace waggle::presence {

// Applies the allow and deny lists. Deny wins.
[[nodiscard]] bool admits(const Privacy& privacy, std::string_view reader);
// The greatest distance by which the built-in controls move a position; 0 if they leave it exact.
[[nodiscard]] double accuracy_of(const Privacy& privacy);

// The anonymizer's result, or an empty position if it failed or broke its contract.
[[nodiscard]] Position anonymize(const Anonymizer& anonymizer, const ExactPosition& exact);

// The centre of the cell reported instead of `exact`. `previous` is the last result, or empty.
// REQUIRES: accuracy_of(privacy) > 0.
[[nodiscard]] Position privacy_cell(const Privacy& privacy, const Position& exact,
                                    const Position& previous);
// The offset depends only on the arguments, so averaging many answers cannot remove it.
[[nodiscard]] Position with_noise(const Privacy& privacy, const Position& cell,
                                  std::string_view entity, std::uint64_t secret);

}  // namespace waggle::presence
