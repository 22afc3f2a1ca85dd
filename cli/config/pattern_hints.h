#pragma once

// Warns of a glob given where a literal is expected. It is valid, but would otherwise match nothing
// without notice. `where` names the setting.

#include <string_view>

namespace waggle::cli {

void warn_if_glob(std::string_view where, std::string_view literal);

}  // namespace waggle::cli
