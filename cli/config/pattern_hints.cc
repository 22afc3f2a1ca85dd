#include "cli/config/pattern_hints.h"

#include <fmt/format.h>

#include "base/glob.h"
#include "cli/process/output.h"

namespace waggle::cli {

void warn_if_prefix(std::string_view where, std::string_view glob) {
  if (!glob.ends_with('/')) return;
  say(fmt::format(
      "WARNING: {0}: '{1}' is a glob, not a prefix; use '{1}*' to match the keys under it", where,
      glob));
}

void warn_if_glob(std::string_view where, std::string_view literal) {
  if (is_plain_key(literal)) return;
  say(fmt::format("WARNING: {}: '{}' is matched literally; wildcards are not supported here", where,
                  literal));
}

}  // namespace waggle::cli
