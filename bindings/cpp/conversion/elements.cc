#include <waggle/elements.h>

#include "base/element.h"
#include "bindings/cpp/conversion/convert.h"
#include "ops/json/value_json.h"

namespace waggle {

Expected<std::string> json_element(std::string_view json) {
  Result<Json> parsed = parse_json(json);
  if (!parsed) return failure_of(parsed);
  if (parsed->object() == nullptr || is_binary_element(*parsed))
    return failure(StatusCode::kRejected, R"(expected a JSON object other than {"base64":...})");
  return object_element(parsed->canonical());
}

std::optional<std::string> json_of_element(std::string_view element) {
  const std::optional<std::string_view> json = object_in(element);
  return json ? std::optional<std::string>(*json) : std::nullopt;
}

}  // namespace waggle
