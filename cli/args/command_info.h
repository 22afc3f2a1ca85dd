#pragma once

// A description of every command, for generating references and completions.

#include <string>
#include <vector>

namespace waggle::cli {

struct OptionInfo {
  std::vector<std::string> flags;  // "-l", "--long"; empty for a positional argument
  std::string placeholder;         // "KEY", "FILE"; empty for a flag without a value
  std::vector<std::string> choices;
  std::string help;
  bool required = false;
  bool variadic = false;
};

struct CommandInfo {
  std::string path;  // "waggle state put"
  std::string summary;
  std::string details;
  std::vector<OptionInfo> options;
  std::vector<std::string> subcommands;
};

// Parents come before their subcommands. The first entry is `waggle` with the global options.
[[nodiscard]] std::vector<CommandInfo> describe_commands();

}  // namespace waggle::cli
