#include "ops/table/replies/reply_schema.h"

#include <string>
#include <utility>

namespace waggle::cli {
namespace {

Json type_schema(std::string_view type, std::string_view prefix);

Json single_type_schema(std::string_view type, std::string_view prefix) {
  if (type == "any") return Json::Object{};
  if (type.ends_with("[]"))
    return Json()
        .set("type", "array")
        .set("items", type_schema(type.substr(0, type.size() - 2), prefix));
  if (type.starts_with('{'))
    return Json()
        .set("type", "object")
        .set("additionalProperties", type_schema(type.substr(1, type.size() - 2), prefix));
  if (type.front() >= 'a') return Json().set("type", type);
  return Json().set("$ref", std::string(prefix).append(type));
}

Json type_schema(std::string_view type, std::string_view prefix) {
  Json::Array words;
  Json::Array schemas;
  for (const std::string& one : replies::alternatives(type)) {
    if (one.starts_with('\'')) {
      words.emplace_back(one.substr(1, one.size() - 2));
    } else {
      schemas.push_back(single_type_schema(one, prefix));
    }
  }
  if (!words.empty()) schemas.push_back(Json().set("type", "string").set("enum", std::move(words)));
  if (schemas.size() == 1) return schemas.front();
  return Json().set("anyOf", std::move(schemas));
}

}  // namespace

Json shape_schema(const replies::Shape& shape, std::string_view prefix, replies::Source source) {
  using replies::Source;
  if (!shape.alias.empty())
    return type_schema(shape.alias, prefix).set("description", shape.description);
  Json properties = Json::Object{};
  Json required = Json::Array{};
  for (const replies::Field& field : shape.fields) {
    const bool given = field.source == Source::kAny || field.source == source;
    std::string description = field.description;
    if (!given) description += field.source == Source::kClient ? " (client only)" : " (agent only)";
    properties.set(field.name, type_schema(field.type, prefix).set("description", description));
    if (given && !field.is_optional) required.push(field.name);
  }
  Json schema;
  schema.set("type", "object").set("description", shape.description);
  schema.set("properties", std::move(properties)).set("required", std::move(required));
  return schema;
}

void add_referenced_shapes(const Json& schema, std::string_view prefix, replies::Source source,
                           Json& definitions) {
  if (const Json::Array* items = schema.array())
    for (const Json& item : *items) add_referenced_shapes(item, prefix, source, definitions);
  if (schema.object() == nullptr) return;
  for (const auto& [name, value] : schema.members()) {
    add_referenced_shapes(value, prefix, source, definitions);
    if (name != "$ref" || !value.text()->starts_with(prefix)) continue;
    const replies::Shape* shape = replies::find_shape(value.text()->substr(prefix.size()));
    if (shape == nullptr || definitions.find(shape->name) != nullptr) continue;
    const Json definition = shape_schema(*shape, prefix, source);
    definitions.set(shape->name, definition);
    add_referenced_shapes(definition, prefix, source, definitions);
  }
}

Json reply_schema(const Operation& operation) {
  constexpr std::string_view kPrefix = "#/$defs/";
  const replies::Shape* shape = replies::find_reply(operation);
  Json schema = shape_schema(shape != nullptr ? *shape : replies::Shape{}, kPrefix);
  Json definitions;
  add_referenced_shapes(schema, kPrefix, replies::Source::kAny, definitions);
  if (!definitions.is_null()) schema.set("$defs", std::move(definitions));
  return schema;
}

}  // namespace waggle::cli
