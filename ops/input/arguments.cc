#include "ops/input/arguments.h"

#include <utility>

#include "ops/input/durations.h"

namespace waggle::cli {

std::string Arguments::text(std::string_view name) const {
  const Json* value = find(name);
  if (value == nullptr) return {};
  return value->text() != nullptr ? *value->text() : value->dump();
}

std::vector<std::string> Arguments::texts(std::string_view name) const {
  const Json* value = find(name);
  if (value == nullptr) return {};
  if (value->array() == nullptr) return {text(name)};
  std::vector<std::string> items;
  for (const Json& item : *value->array()) items.push_back(*item.text());
  return items;
}

std::vector<Key> Arguments::keys(std::string_view name) const {
  std::vector<Key> items;
  for (std::string& item : texts(name)) items.emplace_back(std::move(item));
  return items;
}

Metadata Arguments::text_map(std::string_view name) const {
  Metadata map;
  if (const Json* value = find(name))
    for (const auto& [key, item] : *value->object()) map[key] = *item.text();
  return map;
}

bool Arguments::flag(std::string_view name) const {
  const Json* value = find(name);
  return value != nullptr && *value == Json(true);
}

std::int64_t Arguments::integer(std::string_view name) const {
  std::int64_t number = 0;
  const Json* value = find(name);
  return value != nullptr && value->integer(number) ? number : 0;
}

std::uint64_t Arguments::natural(std::string_view name) const {
  std::uint64_t number = 0;
  const Json* value = find(name);
  return value != nullptr && value->natural(number) ? number : 0;
}

std::int64_t Arguments::millis(std::string_view name) const {
  return has(name) ? parse_duration(text(name)).value_or(0) : 0;
}

void Arguments::set(std::string_view name, Json value) {
  object_.erase(name);
  object_.set(std::string(name), std::move(value));
}

}  // namespace waggle::cli
