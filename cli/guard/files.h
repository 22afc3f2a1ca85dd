#pragma once
// Writes the guard's files. The functions fail with kRejected.

#include <filesystem>
#include <string>

#include "base/status.h"

namespace waggle::cli::guard {

// A commit that starts meanwhile sees the old file or the new one. A new file is executable.
[[nodiscard]] Status replace_file(const std::filesystem::path& file, const std::string& text);
[[nodiscard]] Status rename_file(const std::filesystem::path& from,
                                 const std::filesystem::path& to);
// Succeeds if there is no such file.
[[nodiscard]] Status remove_file(const std::filesystem::path& file);

}  // namespace waggle::cli::guard
