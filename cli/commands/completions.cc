#include "cli/commands/completions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace waggle::cli {
namespace {

std::vector<std::string> all_flags(const CommandInfo& command) {
  std::vector<std::string> flags;
  for (const OptionInfo& option : command.options)
    flags.insert(flags.end(), option.flags.begin(), option.flags.end());
  return flags;
}

std::vector<std::string> positional_words(const CommandInfo& command) {
  std::vector<std::string> words = command.subcommands;
  for (const OptionInfo& option : command.options)
    if (option.flags.empty())
      words.insert(words.end(), option.choices.begin(), option.choices.end());
  return words;
}

std::string quoted_paths(const std::vector<CommandInfo>& commands, std::string_view separator) {
  std::vector<std::string> paths;
  for (const CommandInfo& command : commands) paths.push_back("'" + command.path + "'");
  return fmt::format("{}", fmt::join(paths, separator));
}

// A function for bash and zsh. It takes the current word and then the earlier words, and prints
// the candidates. No output means that file names are completed.
std::string candidates_function(const std::vector<CommandInfo>& commands) {
  std::string values;
  std::string names;
  for (const CommandInfo& command : commands) {
    const bool global = &command == &commands.front();
    for (const OptionInfo& option : command.options) {
      if (option.flags.empty() || option.placeholder.empty()) continue;
      values +=
          fmt::format("    {} {}') echo '{}'; return ;;\n", global ? "*'" : "'" + command.path,
                      option.flags.back(), fmt::join(option.choices, " "));
    }
    const std::vector<std::string> flags = global ? std::vector<std::string>() : all_flags(command);
    names += fmt::format("    '{}') names='{}' flags='{}' ;;\n", command.path,
                         fmt::join(positional_words(command), " "), fmt::join(flags, " "));
  }
  return fmt::format(R"(_waggle_candidates() {{
  local current=$1 cmd=waggle word='' names='' flags=''
  shift
  for word in "$@"; do
    case "$cmd $word" in
      {}) cmd="$cmd $word" ;;
    esac
  done
  case "$cmd $word" in
{}  esac
  case "$cmd" in
{}  esac
  case "$current" in
    -*) echo "$flags {}" ;;
    *) echo "$names" ;;
  esac
}}
)",
                     quoted_paths(commands, "|"), values, names,
                     fmt::join(all_flags(commands.front()), " "));
}

std::string fish_quoted(std::string_view text) {
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'' || c == '\\') out += '\\';
    out += c;
  }
  return out + "'";
}

}  // namespace

std::string bash_completions(const std::vector<CommandInfo>& commands) {
  return candidates_function(commands) + R"sh(
_waggle() {
  local current=${COMP_WORDS[COMP_CWORD]} found
  found=$(_waggle_candidates "$current" "${COMP_WORDS[@]:1:COMP_CWORD-1}")
  mapfile -t COMPREPLY < <(compgen -W "$found" -- "$current")
}
complete -o default -F _waggle waggle
)sh";
}

std::string zsh_completions(const std::vector<CommandInfo>& commands) {
  return "#compdef waggle\n" + candidates_function(commands) + R"sh(
_waggle() {
  local -a found
  found=($(_waggle_candidates "${words[CURRENT]}" "${(@)words[2,CURRENT-1]}"))
  if (( $#found )); then compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _waggle ]]; then _waggle "$@"; else compdef _waggle waggle; fi
)sh";
}

std::string fish_completions(const std::vector<CommandInfo>& commands) {
  std::string out = fmt::format(R"(function __waggle_at
  set -l cmd waggle
  for word in (commandline -opc)
    if contains -- "$cmd $word" {}
      set cmd "$cmd $word"
    end
  end
  test "$cmd" = "$argv"
end
)",
                                quoted_paths(commands, " "));
  for (const CommandInfo& command : commands) {
    const std::string here = fmt::format("complete -c waggle -n '__waggle_at {}'", command.path);
    if (const auto words = positional_words(command); !words.empty())
      out += fmt::format("{} -f -a '{}'\n", here, fmt::join(words, " "));
    for (const OptionInfo& option : command.options) {
      if (option.flags.empty()) continue;
      out += &command == &commands.front() ? "complete -c waggle" : here;
      for (const std::string& flag : option.flags)
        out += flag.starts_with("--") ? " -l " + flag.substr(2) : " -s " + flag.substr(1);
      if (!option.placeholder.empty()) out += " -r";
      if (!option.choices.empty())
        out += fmt::format(" -f -a '{}'", fmt::join(option.choices, " "));
      out += " -d " + fish_quoted(option.help) + '\n';
    }
  }
  return out;
}

}  // namespace waggle::cli
