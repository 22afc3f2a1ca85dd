// `waggle guard install`. The pre-commit hook gets one line, which runs a script in the
// repository's git directory. The hook may be under version control, so only the script has
// settings of this machine.

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"

namespace waggle::cli {
namespace {

using FilePath = std::filesystem::path;

constexpr std::int64_t kProbeMillis = 2'000;
constexpr std::string_view kGuardLine =
    R"sh(waggle_guard="$(git rev-parse --git-common-dir)/waggle-guard"; )sh"
    R"sh(if [ -f "$waggle_guard" ]; then sh "$waggle_guard" || exit 1; fi)sh"
    "\n";
constexpr std::string_view kShebang = "#!/bin/sh\n";
constexpr std::string_view kEarlierSuffix = ".before-waggle";
constexpr std::string_view kRunEarlierHook =
    R"sh(if [ -x "$0.before-waggle" ]; then exec "$0.before-waggle" "$@"; fi)sh"
    "\n";

std::unexpected<Error> file_failure(const FilePath& file, const std::error_code& error) {
  return failed(Code::kRejected,
                fmt::format("cannot change '{}': {}", file.string(), error.message()));
}

// A commit that starts meanwhile sees the old file or the new one.
Status replace_file(const FilePath& file, const std::string& text) {
  namespace fs = std::filesystem;
  const FilePath draft = fmt::format("{}.{}", file.string(), getpid());
  std::error_code error;
  fs::create_directories(file.parent_path(), error);
  if (!error && !(std::ofstream(draft, std::ios::binary) << text << std::flush))
    error.assign(errno, std::generic_category());
  std::error_code absent;
  const fs::perms earlier = fs::status(file, absent).permissions();
  if (!error) fs::permissions(draft, absent ? fs::perms{0755} : earlier, error);
  if (!error) fs::rename(draft, file, error);
  if (!error) return {};
  fs::remove(draft, absent);
  return file_failure(file, error);
}

Status remove_file(const FilePath& file) {
  std::error_code error;
  std::filesystem::remove(file, error);
  return error ? file_failure(file, error) : Status();
}

Result<FilePath> git_location(std::vector<std::string> option) {
  option.insert(option.begin(), "rev-parse");
  Result<std::string> text = run_git(std::move(option));
  if (!text) return std::unexpected(text.error());
  if (text->ends_with('\n')) text->pop_back();
  return std::filesystem::absolute(*text).lexically_normal();
}

std::string shell_word(std::string_view text) {
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
  return word + "'";
}

std::string default_variable(std::string_view name, std::string_view value) {
  return fmt::format("[ -n \"${0}\" ] || export {0}={1}\n", name, shell_word(value));
}

std::string guard_script(const Config& config) {
  std::error_code unknown;
  return fmt::format(
      "# Written by `waggle guard install`.\n{}{}"
      "keys=\"$(git rev-parse --absolute-git-dir)/waggle-keys\"\n"
      "[ ! -f \"$keys\" ] || . \"$keys\"\n"
      "program={}\n"
      "[ -x \"$program\" ] || program=waggle\n"
      "command -v \"$program\" >/dev/null || {{\n"
      "  echo 'waggle has moved: add it to PATH, or run `waggle guard install` again' >&2\n"
      "  exit 1\n"
      "}}\n"
      "exec \"$program\" guard check --staged\n",
      default_variable("WAGGLE_COORDINATOR", config.coordinator),
      default_variable("WAGGLE_SWARM", config.swarm),
      shell_word(std::filesystem::read_symlink("/proc/self/exe", unknown).string()));
}

// The quoted value that the script gives to a variable, unless that is `value` or it gives none.
std::optional<std::string> other_setting(const std::string& script, std::string_view name,
                                         std::string_view value) {
  const std::string assignment = fmt::format("export {}=", name);
  const std::size_t at = script.find(assignment);
  if (at == std::string::npos || script.contains(default_variable(name, value)))
    return std::nullopt;
  const std::size_t start = at + assignment.size();
  return script.substr(start, script.find('\n', start) - start);
}

// All worktrees share the script, so one agent's setup must not move the others to another swarm.
Status check_shared_settings(const std::string& script, bool linked, const Config& config) {
  if (const auto swarm = other_setting(script, "WAGGLE_SWARM", config.swarm)) {
    if (linked)
      return failed(Code::kRejected,
                    fmt::format("all worktrees share the guard, which uses swarm {}; give that "
                                "swarm, or change it for all of them from the main worktree",
                                *swarm));
    say(fmt::format("replacing swarm {} for all worktrees", *swarm));
  }
  if (const auto coordinator = other_setting(script, "WAGGLE_COORDINATOR", config.coordinator))
    say(fmt::format("replacing coordinator {} for all worktrees", *coordinator));
  return {};
}

void warn_if_unreachable(Config config) {
  config.timeout_millis = std::min(config.timeout_millis, kProbeMillis);
  if (const auto client = dial(config); !client)
    say("the guard refuses commits until it can reach the coordinator: " + client.error().text);
}

// A key identifies one agent, so each worktree has its own.
Status store_identity(const Worktree& worktree, const std::string& name, const Config& config) {
  if (!name.empty())
    if (Status stored = replace_file(worktree.agent_file(), name + '\n'); !stored) return stored;
  const FilePath file = worktree.git_directory / "waggle-keys";
  if (config.key.empty() || config.coordinator_key.empty()) return remove_file(file);
  const auto whole = [](const std::string& path) {
    return std::filesystem::absolute(path).string();
  };
  return replace_file(
      file, default_variable("WAGGLE_KEY", whole(config.key)) +
                default_variable("WAGGLE_COORDINATOR_KEY", whole(config.coordinator_key)));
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

// A shell hook stays in place, because many of them depend on their own name. Any other hook is
// renamed, and runs after the guard.
Status add_to_hook(const FilePath& hook) {
  namespace fs = std::filesystem;
  std::string text = file_text(hook);
  std::error_code error;
  const fs::file_status status = fs::symlink_status(hook, error);
  const bool runs = access(hook.c_str(), X_OK) == 0;
  if (text.contains(kGuardLine) && runs) return {};
  if (!fs::exists(status)) return replace_file(hook, fmt::format("{}{}", kShebang, kGuardLine));
  if (fs::is_regular_file(status) && runs && is_shell_script(text))
    return replace_file(hook, text.insert(text.find('\n') + 1, kGuardLine));
  const FilePath earlier = hook.string().append(kEarlierSuffix);
  if (fs::exists(fs::symlink_status(earlier, error)))
    return file_failure(earlier, std::make_error_code(std::errc::file_exists));
  fs::rename(hook, earlier, error);
  if (error) return file_failure(hook, error);
  Status written = replace_file(hook, fmt::format("{}{}{}", kShebang, kGuardLine, kRunEarlierHook));
  if (!written) fs::rename(earlier, hook, error);
  return written;
}

Status remove_from_hook(const FilePath& hook) {
  std::string text = file_text(hook);
  const std::size_t at = text.find(kGuardLine);
  if (at == std::string::npos) return {};
  text.erase(at, kGuardLine.size());
  if (text == kShebang) return remove_file(hook);
  if (text != fmt::format("{}{}", kShebang, kRunEarlierHook)) return replace_file(hook, text);
  std::error_code error;
  std::filesystem::rename(hook.string().append(kEarlierSuffix), hook, error);
  return error ? file_failure(hook, error) : Status();
}

// Returns the hook's path.
Result<FilePath> change_guard(const Arguments& arguments, const Config& config) {
  const std::optional<Worktree> worktree = current_worktree();
  if (!worktree) return failed(Code::kRejected, "the current directory is not in a git repository");
  const Result<FilePath> hooks = git_location({"--git-path", "hooks"});
  const Result<FilePath> shared = git_location({"--git-common-dir"});
  if (!hooks || !shared) return hooks ? shared : hooks;
  FilePath hook = *hooks / "pre-commit";
  const FilePath script = *shared / "waggle-guard";
  const bool removing = arguments.flag("remove");
  if (!removing) {
    std::error_code unknown;
    const bool linked = !std::filesystem::equivalent(worktree->git_directory, *shared, unknown);
    if (const Status allowed = check_shared_settings(file_text(script), linked, config); !allowed)
      return std::unexpected(allowed.error());
  }
  Status done = removing ? remove_from_hook(hook)
                         : store_identity(*worktree, arguments.text("agent"), config);
  if (done) done = removing ? remove_file(script) : replace_file(script, guard_script(config));
  if (done && !removing) done = add_to_hook(hook);
  if (!done) return std::unexpected(done.error());
  return hook;
}

}  // namespace

int install_guard(const CommandLine& line, const Config& config) {
  const Arguments& arguments = line.arguments;
  if (arguments.has("agent"))
    if (const Status valid = check_agent_id(arguments.text("agent")); !valid)
      return fail_usage("--as: " + valid.error().text, line.json);
  const Result<FilePath> hook = change_guard(arguments, config);
  if (!hook) return fail(hook.error(), line.json);
  const bool installed = !arguments.flag("remove");
  const std::string name = file_holder_name(arguments.text("agent"));
  if (installed) warn_if_unreachable(config);
  if (line.json) {
    const Json out =
        Json::object({{"hook", hook->string()}, {"installed", installed}, {"agent", name}});
    return print_json(out) ? kExitDone : kExitFailure;
  }
  say(installed ? fmt::format("{} checks the commits of all worktrees against swarm '{}' at {}; "
                              "this worktree is {}",
                              hook->string(), config.swarm, config.coordinator, name)
                : fmt::format("{} no longer checks commits in any worktree", hook->string()));
  return kExitDone;
}

}  // namespace waggle::cli
