#pragma once
// Reads and edits the text of hooks and of the guard's own shell files.

#include <string>
#include <string_view>

namespace waggle::cli::guard {

// Unlike shell_word(), any POSIX shell can read it.
[[nodiscard]] std::string single_quoted(std::string_view text);
// A line that exports the variable unless it is set.
[[nodiscard]] std::string default_variable(std::string_view name, std::string_view value);

[[nodiscard]] bool is_shell_script(const std::string& text);
// Makes the call the script's first command, so that nothing can exit before it.
[[nodiscard]] std::string with_call(const std::string& script, std::string_view call);
[[nodiscard]] std::string without_part(std::string text, std::string_view part);

}  // namespace waggle::cli::guard
