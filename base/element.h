#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/limits.h"

// An element of a set or list is a string of bytes. A JSON object is stored as its canonical text
// behind a tag that is not valid UTF-8, so that no reader takes it for a string. So is a
// string of more than limits::kElementBytes.
namespace waggle {

class Json;

inline constexpr std::string_view kObjectElementTag = "\xFFjson:";

[[nodiscard]] inline std::string object_element(std::string_view canonical_json) {
  return std::string(kObjectElementTag).append(canonical_json);
}

// The JSON text of an element that holds an object.
[[nodiscard]] inline std::optional<std::string_view> object_in(std::string_view element) {
  if (!element.starts_with(kObjectElementTag)) return std::nullopt;
  element.remove_prefix(kObjectElementTag.size());
  return element.starts_with('"') ? std::nullopt : std::optional(element);
}

// The element for a string of any length.
[[nodiscard]] std::string string_element(std::string text);
// The inverse. Any other element is returned unchanged.
[[nodiscard]] std::string string_in(std::string element);

// True for an object whose only member is the string "base64", which stands for bytes.
[[nodiscard]] bool is_binary_element(const Json& element);
[[nodiscard]] Json element_json(const std::string& element);

// The size limit for this element. The tag, and a string's quotes and escapes, are free.
[[nodiscard]] std::size_t element_limit(std::string_view element);

}  // namespace waggle
