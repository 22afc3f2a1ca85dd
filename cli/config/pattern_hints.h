#pragma once

// Warnings for a prefix given where a glob is expected, and for a glob given where a literal is.
// Both are valid, but would otherwise match nothing without notice. `where` names the setting.

#include <string_view>

namespace waggle::cli {

void warn_if_prefix(std::string_view where, std::string_view glob);
void warn_if_glob(std::string_view where, std::string_view literal);

}  // namespace waggle::cli
