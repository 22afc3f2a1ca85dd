#pragma once

// A three-way merge sees moved text as a removal in one piece and an insertion in another. Deciding
// those pieces separately could lose the text, repeat it, or undo the other side's removal.

#include <array>
#include <cstddef>
#include <string_view>
#include <vector>

#include "resolver/text/text_units.h"

namespace waggle {

// The base, ours and theirs, with their units numbered together.
using MergeTexts = std::array<const UnitText*, 3>;

// A piece that at least one side has changed: units [begin, end) of each of the MergeTexts.
struct ChangedPiece {
  std::array<std::size_t, 3> begin, end;
  bool alike = false;  // both sides made the same change
  bool conflict = false;
};

// Marks both ends of a move as conflicts if one of them is, or if the other side has removed,
// edited or moved the same unit. Returns true if the latter occurs.
bool mark_conflicting_moves(const MergeTexts& texts, TextUnit unit,
                            std::vector<ChangedPiece>& pieces);

// True if the lines that occur once in each text are in different orders.
[[nodiscard]] bool reorders_lines(std::string_view base, std::string_view side);
// True if `merged` repeats a line that occurs once in the base and on both sides, or has one that a
// side removed. A merge by character can do that to reordered lines.
[[nodiscard]] bool has_surplus_line(std::string_view base, std::string_view ours,
                                    std::string_view theirs, std::string_view merged);

}  // namespace waggle
