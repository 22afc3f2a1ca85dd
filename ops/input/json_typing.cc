#include "ops/input/json_typing.h"

#include <fmt/format.h>

#include "ops/input/op_fields.h"

namespace waggle::cli {
namespace {

// A document with a syntax error counts, because its writer must hear of that.
bool is_json_in_string(const Json* value) {
  const std::string* const text = value != nullptr ? value->text() : nullptr;
  if (text == nullptr) return false;
  const std::size_t start = text->find_first_not_of(" \t\r\n");
  return start != std::string::npos &&
         ((*text)[start] == '{' || (*text)[start] == '[' || parse_json_document(*text));
}

Result<Json> parse_replacement(const std::string& key, const std::string& text) {
  Result<Json> parsed = parse_json_document(text);
  if (parsed) return parsed;
  return wrong(
      fmt::format("'{}' holds JSON, and the value is not JSON: {}; to store it as text, put it "
                  "with --type text",
                  key, parsed.error().text));
}

}  // namespace

bool is_untyped_put(const Operation& operation, const Arguments& arguments) {
  const Json* const type = arguments.find("type");
  return (operation.name == "put" || operation.name == "setfield") &&
         (type == nullptr || type->is_null());
}

std::vector<std::string> keys_to_type(const Operation& operation, const Arguments& arguments) {
  std::vector<std::string> keys;
  if (is_untyped_put(operation, arguments) && is_json_in_string(arguments.find("value")))
    keys.push_back(arguments.text("key"));
  if (const Json* writes = arguments.find("writes"); writes != nullptr && writes->array())
    for (const Json& write : *writes->array())
      if (is_json_in_string(write.find("value"))) keys.push_back(Arguments(write).text("key"));
  return keys;
}

std::string replaced_type(const Json& record, const Arguments& arguments) {
  const Json* const fields = arguments.has("field") ? record.find("fields") : nullptr;
  const bool has_field = fields != nullptr && !fields->array()->empty();
  return Arguments(has_field ? fields->array()->back() : record).text("type");
}

Status store_as_json(const std::string& key, Arguments& arguments) {
  if (arguments.has("value")) {
    Result<Json> parsed = parse_replacement(key, arguments.text("value"));
    if (!parsed) return to_status(parsed);
    arguments.set("type", "json");
    arguments.set("value", *std::move(parsed));
    return {};
  }
  Json writes = *arguments.find("writes");
  for (Json& write : *writes.array()) {
    const Arguments given(write);
    if (given.text("key") != key) continue;
    Result<Json> parsed = parse_replacement(key, given.text("value"));
    if (!parsed) return to_status(parsed);
    // A string in "writes" is always stored as text.
    if (parsed->text() != nullptr)
      return wrong(fmt::format("'{}' holds JSON, and only a put can write a JSON string", key));
    write.set("value", *std::move(parsed));
  }
  arguments.set("writes", std::move(writes));
  return {};
}

}  // namespace waggle::cli
