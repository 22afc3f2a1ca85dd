#pragma once

// The values of the keyword "format" that a policy can have checked.

#include <string_view>

namespace waggle::schema {

struct StringFormat {
  std::string_view name;
  std::string_view requirement;
  bool (*accepts)(std::string_view text);  // takes linear time
};

// Returns null for a format that is only an annotation.
[[nodiscard]] const StringFormat* find_format(std::string_view name);

}  // namespace waggle::schema
