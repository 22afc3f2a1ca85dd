#include "base/element.h"

#include <utility>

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

}  // namespace waggle
