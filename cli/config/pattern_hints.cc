#include "cli/config/pattern_hints.h"

#include <fmt/format.h>

#include "base/glob.h"
#include "cli/process/output.h"

namespace waggle::cli {

void warn_if_glob(std::string_view where, std::string_view literal) {
  if (!has_wildcard(literal)) return;
  say(fmt::format("WARNING: {}: '{}' is matched literally; wildcards are not supported here", where,
                  literal));
}

}  // namespace waggle::cli
