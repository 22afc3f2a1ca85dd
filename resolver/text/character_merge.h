#pragma once

// Merges two changes of one text by character, so that they never conflict. Each side's edits are
// applied to a shared text (crdt/sequence) as if its author had typed them concurrently.
//
// A character that either side removed is gone, and what either side inserted stays. An insertion
// that both sides made in one place appears once. Exchanging the sides does not change the result.

#include <string>
#include <string_view>

namespace waggle {

// REQUIRES: all three texts are UTF-8.
[[nodiscard]] std::string merge_characters(std::string_view base, std::string_view ours,
                                           std::string_view theirs);

}  // namespace waggle
