#pragma once

// Identifies the source that the program was built from. The build generates the definition.

namespace waggle::cli {

// The abbreviated git commit, followed by "-modified" if tracked files differed from it, or
// "unknown" outside a git checkout.
[[nodiscard]] const char* source_commit();

}  // namespace waggle::cli
