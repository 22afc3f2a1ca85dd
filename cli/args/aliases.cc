#include "cli/args/aliases.h"

#include <algorithm>
#include <array>

namespace waggle::cli {
namespace {

struct SynonymFlags {
  std::array<std::string_view, 4> flags;
  // The flag that the command has must take one of these. `--id ID` names a task, not an agent.
  std::array<std::string_view, 3> placeholders;
};

constexpr std::array kSynonymFlags = {
    SynonymFlags{{"--as", "--id"}, {"NAME", "AGENT"}},
    SynonymFlags{{"--data", "--store"}, {"DIR"}},
    SynonymFlags{{"--since", "--from"}, {"CURSOR", "REVISION", "TIMESTAMP"}},
    SynonymFlags{{"--can", "--capability", "--capabilities", "--needs"}, {"NAME", "NAME,..."}},
};

}  // namespace

std::string_view real_command(std::string_view name) {
  return name == "list" ? "ls" : name;
}

std::string real_flag(const CLI::App& command, const std::string& flag) {
  // `task claim --id fetch` asks for a task, and must not claim another one as "fetch".
  if (flag == "--id" || command.get_option_no_throw(flag) != nullptr) return flag;
  for (const auto& [flags, placeholders] : kSynonymFlags) {
    if (std::ranges::count(flags, flag) == 0) continue;
    for (const std::string_view other : flags) {
      const CLI::Option* option =
          other.empty() ? nullptr : command.get_option_no_throw(std::string(other));
      if (option != nullptr && std::ranges::count(placeholders, option->get_type_name()) > 0)
        return std::string(other);
    }
  }
  return flag;
}

}  // namespace waggle::cli
