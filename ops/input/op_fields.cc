#include "ops/input/op_fields.h"

#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/element.h"
#include "base/text.h"
#include "ops/json/value_json.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

Result<std::string> element_of(const Json& item) {
  if (const std::string* text = item.text()) {
    const Status fits =
        text->empty() ? Status() : check_length("element", *text, limits::kObjectElementBytes);
    return fits ? Result<std::string>(string_element(*text)) : std::unexpected(fits.error());
  }
  if (item.object() == nullptr) return wrong_type("elements", "strings or objects", item);
  if (!is_binary_element(item)) return object_element(item.canonical());
  return from_base64(*item.find("base64")->text());
}

}  // namespace

std::unexpected<Error> wrong(std::string text) {
  return failed(Code::kRejected, std::move(text));
}

std::unexpected<Error> wrong_type(std::string_view name, std::string_view wanted,
                                  const Json& found) {
  return wrong(
      fmt::format("\"{}\": expected {}, found {}", name, wanted, printable(found.dump(), 64)));
}

Result<std::string> text_of(const Json& object, std::string_view name) {
  const Json* field = object.find(name);
  if (field == nullptr) return wrong(fmt::format("the field \"{}\" is missing", name));
  if (field->text() == nullptr) return wrong_type(name, "a string", *field);
  return *field->text();
}

Result<std::vector<std::string>> elements_of(const Json& object) {
  const Json* field = object.find("elements");
  if (field == nullptr) return wrong("the field \"elements\" is missing");
  if (field->array() == nullptr)
    return wrong_type("elements", "a list of strings or objects", *field);
  std::vector<std::string> elements;
  for (const Json& item : *field->array()) {
    auto element = element_of(item);
    if (!element) return std::unexpected(element.error());
    elements.push_back(*std::move(element));
  }
  return elements;
}

Result<Register> register_of(const Json& object) {
  const Json* value = object.find("value");
  const Json* base64 = object.find("base64");
  std::string type;
  if (object.find("type") != nullptr) {
    auto word = text_of(object, "type");
    if (!word) return std::unexpected(word.error());
    type = *std::move(word);
    if (type != "text" && type != "json" && type != "bytes")
      return wrong(
          fmt::format("\"type\": expected text, json or bytes, found \"{}\"", printable(type, 64)));
  }
  if ((value == nullptr) == (base64 == nullptr))
    return wrong("expected either \"value\" or, for bytes, \"base64\"");
  if (base64 != nullptr || type == "bytes") {
    // With "type":"bytes" the value itself is base64 too.
    const Json& text = base64 != nullptr ? *base64 : *value;
    if (text.text() == nullptr)
      return wrong_type(base64 != nullptr ? "base64" : "value", "base64 in a string", text);
    auto bytes = from_base64(*text.text());
    if (!bytes) return std::unexpected(bytes.error());
    if (type == "json") {
      const auto parsed = parse_json(*bytes);
      if (!parsed) return wrong("\"base64\": not valid JSON: " + parsed.error().text);
      if (nesting_of(*parsed) > kJsonNestingMax)
        return wrong(fmt::format("\"base64\": nested deeper than {} levels", kJsonNestingMax));
      return Register{ContentType::kJson, parsed->canonical()};
    }
    if (type == "text" && !is_utf8(*bytes))
      return wrong("\"base64\": not UTF-8 text; use \"type\":\"bytes\"");
    return Register{type == "text" ? ContentType::kText : ContentType::kBytes, *std::move(bytes)};
  }
  if (type == "text" && value->text() == nullptr)
    return wrong_type("value", "a string, as \"type\" is text", *value);
  if (type != "json" && value->text() != nullptr)
    return Register{ContentType::kText, *value->text()};
  return Register{ContentType::kJson, value->canonical()};
}

Status read_expiry(const Arguments& arguments, std::optional<std::int64_t>& millis) {
  if (!arguments.has("expires")) return {};
  if (arguments.millis("expires") == 0) return wrong(R"("expires" must be at least 1ms)");
  millis = std::min(arguments.millis("expires"), millis.value_or(INT64_MAX));
  return {};
}

Status add_dependencies(const Arguments& arguments, std::vector<Dependency>& dependencies) {
  const Json* const given = arguments.find("depends_on");
  if (given == nullptr) return {};
  for (const auto& [key, version] : given->members()) {
    std::uint64_t number = 0;
    if (!version.natural(number))
      return wrong(fmt::format(R"("depends_on": expected the version of '{}', 0 or more, got {})",
                               printable(key, 128), printable(version.dump(), 32)));
    dependencies.push_back({Key(key), Revision(number)});
  }
  return {};
}

}  // namespace waggle::cli
