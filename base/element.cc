#include "base/element.h"

#include <utility>

#include "base/base64.h"
#include "base/json/json_document.h"
#include "base/text.h"

namespace waggle {

std::string string_element(std::string text) {
  if (text.size() <= limits::kElementBytes || !is_utf8(text)) return text;
  return object_element(Json(std::move(text)).canonical());
}

std::string string_in(std::string element) {
  if (!element.starts_with(kObjectElementTag) || object_in(element)) return element;
  const Result<Json> json = parse_json(std::string_view(element).substr(kObjectElementTag.size()));
  // Other bytes may begin with the tag too, and must come back unchanged.
  if (!json || json->text() == nullptr || string_element(*json->text()) != element) return element;
  return *json->text();
}

std::size_t element_limit(std::string_view element) {
  if (!element.starts_with(kObjectElementTag)) return limits::kElementBytes;
  std::size_t limit = limits::kObjectElementBytes + kObjectElementTag.size();
  if (object_in(element)) return limit;
  for (std::size_t at = element.find('\\'); at < element.size(); at = element.find('\\', at + 2))
    limit += element.substr(at).starts_with("\\u") ? 5 : 1;
  return limit + 2;
}

bool is_binary_element(const Json& element) {
  const Json* base64 = element.find("base64");
  return base64 != nullptr && base64->text() != nullptr && element.object()->size() == 1;
}

Json element_json(const std::string& element) {
  if (std::string text = string_in(element); is_utf8(text)) return text;
  // Other bytes may begin with the tag too, and must come back unchanged.
  if (const std::optional<std::string_view> text = object_in(element)) {
    Result<Json> object = parse_json(*text);
    if (object && object->object() != nullptr && !is_binary_element(*object) &&
        to_json(*object) == *text)
      return *std::move(object);
  }
  return Json::object({{"base64", to_base64(element)}});
}

}  // namespace waggle
