#pragma once

// Hides the secrets in this process's environment from the text of a task's failure, which every
// reader of the task sees. docs/features/workers.md gives the rule, and
// bindings/typescript/src/secret_masking.ts implements it for that package.

#include <cstddef>
#include <string>
#include <string_view>

namespace waggle::cli {

// Returns the text from the offset `from`, with "***" for each secret. Mask before truncating,
// because a part of a secret is not recognized.
[[nodiscard]] std::string mask_secrets(std::string_view text, std::size_t from = 0);

// For a server, whose clients could otherwise test guesses of its secrets by reporting them. Call
// it before starting threads.
void disable_secret_masking();

}  // namespace waggle::cli
