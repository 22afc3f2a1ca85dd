#include "base/json/json_pointer.h"

#include "base/parse_number.h"

namespace waggle {

std::string json_pointer_below(std::string_view parent, std::string_view name) {
  std::string pointer(parent);
  pointer += '/';
  for (const char c : name) {
    if (c == '~') {
      pointer += "~0";
    } else if (c == '/') {
      pointer += "~1";
    } else {
      pointer += c;
    }
  }
  return pointer;
}

Result<std::vector<std::string>> parse_json_pointer(std::string_view pointer) {
  std::vector<std::string> names;
  if (!pointer.empty() && pointer.front() != '/')
    return failed(Code::kRejected, "a JSON pointer must be empty or begin with \"/\"");
  for (std::size_t i = 0; i < pointer.size(); ++i) {
    const char c = pointer[i];
    if (c == '/') {
      names.emplace_back();
    } else if (c != '~') {
      names.back() += c;
    } else {
      ++i;
      if (i == pointer.size() || (pointer[i] != '0' && pointer[i] != '1'))
        return failed(Code::kRejected,
                      "\"~\" in a JSON pointer must be followed by \"0\" or \"1\"");
      names.back() += pointer[i] == '0' ? '~' : '/';
    }
  }
  return names;
}

std::optional<std::size_t> to_array_index(std::string_view name) {
  if (name.size() > 1 && name.front() == '0') return std::nullopt;
  return parse_number<std::size_t>(name);
}

}  // namespace waggle
