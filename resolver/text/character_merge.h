#pragma once

// Merges two changes of one text by character, so that they never conflict. Each side's edits are
// applied to a shared text (crdt/sequence) as if its author had typed them concurrently.
//
// A character that either side removed is gone, and what either side inserted stays. An insertion
// that both sides made in one place appears once. Exchanging the sides does not change the result.

#include <optional>
#include <string>
#include <string_view>

namespace waggle {

// Returns nothing if a text is not UTF-8, or a side has more than kTextEditsMax separate edits.
[[nodiscard]] std::optional<std::string> merge_characters(std::string_view base,
                                                          std::string_view ours,
                                                          std::string_view theirs);

}  // namespace waggle
