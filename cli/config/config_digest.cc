#include "cli/config/config_digest.h"

#include <type_traits>

namespace waggle::cli {

Json settings_json(const ConfigSection& section) {
  const auto to_json = []<typename Value>(const Value& value) {
    if constexpr (std::is_same_v<Value, std::monostate>)
      return Json();
    else if constexpr (std::is_arithmetic_v<Value> || std::is_same_v<Value, std::string>)
      return Json(value);
    else
      return Json(Json::Array(value.begin(), value.end()));
  };
  Json settings = Json::Object();
  for (const ConfigItem& item : section.items)
    settings.set(item.name, item.value.table.is_null() ? std::visit(to_json, item.value.value)
                                                       : item.value.table);
  return settings;
}

Hash128 digest_of(const ConfigSection& section) {
  Json settings = settings_json(section);
  settings.set("[section]", section.name);
  settings.erase("schema");
  return hash128(to_json(settings));
}

Hash128 schema_digest_of(const ConfigSection& policy) {
  Json parts;
  for (const ConfigItem& item : policy.items) {
    const auto* const text = std::get_if<std::string>(&item.value.value);
    if (text == nullptr) continue;
    if (item.name == "prefix") parts.set(item.name, *text);
    if (item.name == "schema") parts.set(item.name, parse_json(*text).value_or(Json(*text)));
  }
  return parts.find("schema") == nullptr ? Hash128() : hash128(to_json(parts));
}

}  // namespace waggle::cli
