#pragma once

// Writes a JSON object without building a tree. The names of its members must need no escapes.

#include <concepts>
#include <string>
#include <string_view>
#include <utility>

#include "base/json/json_document.h"

namespace waggle {

// The text is that of to_json() if the members are added in the order of their names.
class ObjectWriter {
 public:
  void add(std::string_view name, const Json& value);
  void add_json(std::string_view name, std::string_view json);
  [[nodiscard]] std::string finish() && { return std::move(text_) + '}'; }

 private:
  std::string text_ = "{";
};

// Appends what dump() would give for a Json with the same calls of set(). No name may repeat.
class LineWriter {
 public:
  explicit LineWriter(std::string& out) : out_(out) {}

  LineWriter& set(std::string_view name, const Json& value);
  LineWriter& set(std::string_view name, const std::convertible_to<std::string_view> auto& text) {
    return set_text(name, text);
  }
  // REQUIRES: a member was set.
  void finish() { out_ += '}'; }

 private:
  LineWriter& set_text(std::string_view name, std::string_view text);
  void write_name(std::string_view name);

  std::string& out_;
  char separator_ = '{';
};

}  // namespace waggle
