#pragma once

// Checks the result of a three-way merge for moves that its alignment cannot see: between arrays,
// within lines, or combined with an edit. A part that occurs once in the base, and that a side has
// moved, must be in the result once if both sides kept it, and otherwise not at all.
//
// Values do not record moves, so a part is recognized by its id or by most of its words.
// Cost: n log n, and find_edits() for a text in which some word fails that count.

#include <array>
#include <cstdint>
#include <string_view>

#include "base/json/json_document.h"
#include "resolver/merge_rule.h"

namespace waggle {

// In order of severity.
enum class MoveDispute : std::uint8_t {
  kNone,
  kFavoredSideWon,  // the result keeps a part that only the favored side kept
  kUnresolved,      // the result repeats or loses a part, or keeps one against the favored side
};

// `versions` are the base, the favored side, the other side and the result.
[[nodiscard]] MoveDispute check_moved_words(const std::array<std::string_view, 4>& versions);
[[nodiscard]] MoveDispute check_moved_items(const std::array<const Json*, 4>& versions,
                                            const MergeRule& rule);

}  // namespace waggle
