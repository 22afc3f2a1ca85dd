#pragma once

// Divides a result that is too long for a model's context.

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "gateway/namespace.h"

namespace waggle::gateway::mcp {

inline constexpr std::size_t kResultBytesMax = 50'000;

// The first page has every field, and the others continue its lists. In what fits on no page, each
// long field NAME is replaced by NAME_preview, so that it cannot be taken for the whole value.
// Every page leaves room for a few short fields.
[[nodiscard]] std::vector<Json> split_into_pages(const Json& result);
// The room that an item of a list takes on a page.
[[nodiscard]] std::size_t item_bytes(const Json& item);

[[nodiscard]] bool is_inside_character(std::string_view text, std::size_t at);
// The longest start of `text` that takes at most `bytes` as a JSON string.
[[nodiscard]] std::string_view prefix_within(std::string_view text, std::size_t bytes);

}  // namespace waggle::gateway::mcp
