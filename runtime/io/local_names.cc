#include "runtime/io/local_names.h"

#include <array>
#include <cstdlib>
#include <string_view>

#include <unistd.h>

#include "base/text.h"
#include "protocol/queries/history.h"

namespace waggle {
namespace {

// The longest prefix that a coordinator accepts.
std::string as_origin_name(std::string_view name) {
  name = name.substr(0, kMaxOriginBytes);
  while (!is_utf8(name)) name.remove_suffix(1);
  return std::string(name);
}

}  // namespace

std::string local_user() {
  for (const char* variable : {"WAGGLE_USER", "USER", "LOGNAME"})
    if (const char* name = std::getenv(variable)) return as_origin_name(name);
  return "uid " + std::to_string(getuid());
}

std::string local_device() {
  if (const char* name = std::getenv("WAGGLE_DEVICE")) return as_origin_name(name);
  std::array<char, 256> name{};
  if (gethostname(name.data(), name.size() - 1) != 0) return {};
  return as_origin_name(name.data());
}

}  // namespace waggle
