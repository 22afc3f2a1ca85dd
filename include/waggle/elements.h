#pragma once
// JSON objects as the elements of sets and lists; see docs/features/types.md.
//
//   agent->list_of("chat").append({*json_element(R"({"from":"ada","text":"hi"})")});

#include <optional>
#include <string>
#include <string_view>

#include <waggle/types.h>

namespace waggle {

// Converts a JSON object to an element. Fails with kRejected for any other text.
[[nodiscard]] Expected<std::string> json_element(std::string_view json);
// The JSON of an element that holds an object.
[[nodiscard]] std::optional<std::string> json_of_element(std::string_view element);

}  // namespace waggle
