#include "ops/json/field_values.h"

#include <algorithm>
#include <cstddef>
#include <variant>

#include "base/json/json_document.h"
#include "base/parse_number.h"
#include "base/text.h"

namespace waggle::cli {
namespace {

const Json* json_child(const Json& parent, const std::string& name) {
  const Json::Array* items = parent.array();
  if (items == nullptr) return parent.find(name);
  const auto index = parse_number<std::size_t>(name);
  return index && *index < items->size() ? &(*items)[*index] : nullptr;
}

}  // namespace

std::vector<NamedField> fields_at(const Value& value, const std::vector<std::string>& path) {
  const Map* map = std::get_if<Map>(&value);
  for (std::size_t i = 0; map != nullptr && i + 1 < path.size(); ++i) {
    const Field* inner = map->fields.find(FieldId{path[i], ValueType::kMap});
    map = inner == nullptr ? nullptr : std::get_if<Map>(&inner->value->value);
  }
  std::vector<NamedField> found;
  if (map == nullptr) return found;
  for (const ValueType type : kValueTypes) {
    FieldId id{path.back(), type};
    if (const Field* field = map->fields.find(id)) found.push_back({std::move(id), field});
  }
  std::ranges::stable_sort(found, std::greater(),
                           [](const NamedField& one) { return last_update(*one.field); });
  return found;
}

std::optional<Register> document_part(const Value& value, const std::vector<std::string>& path) {
  const Value* holder = &value;
  auto name = path.begin();
  for (; name != path.end() && std::holds_alternative<Map>(*holder); ++name) {
    const Map& map = std::get<Map>(*holder);
    const Field* field = map.fields.find(FieldId{*name, ValueType::kMap});
    if (field == nullptr) field = map.fields.find(FieldId{*name, ValueType::kRegister});
    if (field == nullptr) return std::nullopt;
    holder = &field->value->value;
  }
  const auto* stored = std::get_if<Register>(holder);
  if (stored == nullptr || stored->content != ContentType::kJson) return std::nullopt;
  const Result<Json> document = parse_json(stored->bytes);
  const Json* part = document ? &*document : nullptr;
  for (; part != nullptr && name != path.end(); ++name) part = json_child(*part, *name);
  if (part == nullptr) return std::nullopt;
  return Register{ContentType::kJson, part->canonical()};
}

std::string text_of_path(const std::vector<std::string>& path) {
  std::string text;
  for (const std::string& name : path)
    text += (text.empty() ? "'" : " / '") + printable(name, 128) + "'";
  return text;
}

}  // namespace waggle::cli
