#pragma once

// Shell completion scripts, generated from the command descriptions.

#include <string>
#include <vector>

#include "cli/args/command_info.h"

namespace waggle::cli {

[[nodiscard]] std::string bash_completions(const std::vector<CommandInfo>& commands);
[[nodiscard]] std::string zsh_completions(const std::vector<CommandInfo>& commands);
[[nodiscard]] std::string fish_completions(const std::vector<CommandInfo>& commands);

}  // namespace waggle::cli
