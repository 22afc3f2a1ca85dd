#include "cli/guard/shell_text.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "ops/worktree/guard_settings.h"

namespace waggle::cli::guard {

std::string single_quoted(std::string_view text) {
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string(kEscapedQuote) : std::string(1, c);
  return word + "'";
}

std::string default_variable(std::string_view name, std::string_view value) {
  return fmt::format("[ -n \"${0}\" ] || export {0}={1}\n", name, single_quoted(value));
}

bool is_shell_script(const std::string& text) {
  const std::size_t end = text.find('\n');
  if (end == std::string::npos || !text.starts_with("#!")) return false;
  const std::string line = text.substr(0, end) + ' ';
  return std::ranges::any_of(std::array{"sh", "bash", "dash", "zsh", "ksh"},
                             [&](const char* shell) {
                               return line.contains(fmt::format("/{} ", shell)) ||
                                      line.contains(fmt::format(" {} ", shell));
                             });
}

std::string with_call(const std::string& script, std::string_view call) {
  std::string text = without_part(script, call);
  return text.insert(text.starts_with("#!") ? text.find('\n') + 1 : 0, call);
}

std::string without_part(std::string text, std::string_view part) {
  if (const std::size_t at = text.find(part); at != std::string::npos) text.erase(at, part.size());
  return text;
}

}  // namespace waggle::cli::guard
