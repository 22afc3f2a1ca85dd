#include "ops/dependencies.h"

#include <cstdint>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/op_fields.h"

namespace waggle::cli {

Status add_dependencies(const Arguments& arguments, Entry& entry) {
  const Json* const given = arguments.find("depends_on");
  if (given == nullptr) return {};
  for (const auto& [key, version] : given->members()) {
    std::uint64_t number = 0;
    if (!version.natural(number))
      return wrong(fmt::format(R"("depends_on": expected the version of '{}', 0 or more, got {})",
                               printable(key, 128), printable(version.dump(), 32)));
    entry.dependencies.push_back({Key(key), Revision(number)});
  }
  return {};
}

}  // namespace waggle::cli
