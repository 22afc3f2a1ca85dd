#pragma once

// Other spellings of commands and flags, so that a first guess works.

#include <string>
#include <string_view>

#include <CLI/CLI.hpp>

namespace waggle::cli {

// Each returns its argument unless that is an alias. A flag that the command has is never one.
[[nodiscard]] std::string_view real_command(std::string_view name);
[[nodiscard]] std::string real_flag(const CLI::App& command, const std::string& flag);

}  // namespace waggle::cli
