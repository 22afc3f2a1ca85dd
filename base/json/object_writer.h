#pragma once

// Writes a JSON object without building a tree. The text is that of to_json() if the members are
// added in the order of their names, which must need no escapes.

#include <string>
#include <string_view>
#include <utility>

#include "base/json/json_document.h"

namespace waggle {

class ObjectWriter {
 public:
  void add(std::string_view name, const Json& value);
  void add_json(std::string_view name, std::string_view json);
  [[nodiscard]] std::string finish() && { return std::move(text_) + '}'; }

 private:
  std::string text_ = "{";
};

}  // namespace waggle
