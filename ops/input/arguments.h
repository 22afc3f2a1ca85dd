#pragma once

// Typed access to a JSON object whose members were already validated. A getter returns zero, false
// or an empty value if the member is absent.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "protocol/values/record.h"

namespace waggle::cli {

class Arguments {
 public:
  Arguments() = default;
  explicit Arguments(Json object) : object_(std::move(object)) {}

  [[nodiscard]] const Json& json() const { return object_; }
  [[nodiscard]] const Json* find(std::string_view name) const { return object_.find(name); }
  [[nodiscard]] bool has(std::string_view name) const { return find(name) != nullptr; }

  // A string's content, or the JSON text of any other value.
  [[nodiscard]] std::string text(std::string_view name) const;
  // A single string counts as a list of one.
  [[nodiscard]] std::vector<std::string> texts(std::string_view name) const;
  [[nodiscard]] std::vector<Key> keys(std::string_view name) const;
  [[nodiscard]] Metadata text_map(std::string_view name) const;
  [[nodiscard]] bool flag(std::string_view name) const;
  [[nodiscard]] std::int64_t integer(std::string_view name) const;
  [[nodiscard]] std::uint64_t natural(std::string_view name) const;
  [[nodiscard]] std::int64_t millis(std::string_view name) const;

  // Adds or replaces a member.
  void set(std::string_view name, Json value);
  void erase(std::string_view name) { object_.erase(name); }

 private:
  Json object_ = Json::Object{};
};

}  // namespace waggle::cli
