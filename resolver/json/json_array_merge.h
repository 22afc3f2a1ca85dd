#pragma once

// Three-way merge of arrays, item by item, as diff3 merges lines (Khanna, Kunal and Pierce, 2007):
// the longest common subsequences of the base with either side split the arrays where all three
// agree; of each piece between, the side that changed is taken. An array whose length neither side
// has changed is merged by position instead: with repeated values, the alignment would take a
// changed cell for a shift.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/json/json_document.h"

namespace waggle {

// Bound: an array of more items is not compared item by item.
inline constexpr std::size_t kJsonArrayItemsMax = 2000;

enum class ArrayMatching : std::uint8_t {
  kCellsOrItems,
  kAlwaysAligned,      // as version 0.3.0 and earlier merged; only to verify their receipts
  kMovesUndoRemovals,  // likewise, for the first version that merged by position
};

// Nothing: both sides changed a piece, differently; one moved an item that the other moved or
// removed; or an array is too long, or `cells`, the steps of work that are left, would not do.
// Takes from `cells` what it may use: at most the product of the lengths of base and side, for each
// side.
[[nodiscard]] std::optional<Json::Array> merge_json_arrays(
    const Json::Array& base, const Json::Array& ours, const Json::Array& theirs, std::size_t& cells,
    ArrayMatching matching = ArrayMatching::kCellsOrItems);

// As sets: what either side added, without what either removed; ours in its order, then what only
// theirs added. Items that occur more often keep the number that ours has. Cost: linear.
[[nodiscard]] Json::Array unite_json_arrays(const Json::Array& base, const Json::Array& ours,
                                            const Json::Array& theirs);

}  // namespace waggle
