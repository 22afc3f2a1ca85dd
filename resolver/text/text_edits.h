#pragma once

// The edits that turn one text into another, to the character.
//
// Lines are aligned first, then the words of the changed lines, then the characters of the changed
// words. An alignment by character alone would scatter a new word over the letters of its
// neighbours. All searches share a bound on their steps; beyond it, the edits become coarser.

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

namespace waggle {

// Replaces the bytes [begin, end) of the old text. Both ends are boundaries of UTF-8 characters.
struct TextEdit {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::string_view inserted;  // points into the new text
};

inline constexpr std::size_t kTextEditsMax = 30'000;

// The edits are in order and do not touch each other. Returns nothing if there are more than
// kTextEditsMax, because each has a fixed cost. REQUIRES: both texts are UTF-8.
[[nodiscard]] std::optional<std::vector<TextEdit>> find_edits(std::string_view from,
                                                              std::string_view to);

}  // namespace waggle
