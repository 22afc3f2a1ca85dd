// `waggle guard check`.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cli/args/operation_request.h"
#include "cli/commands/commands.h"
#include "cli/commands/operation_command.h"
#include "cli/guard/changes.h"
#include "cli/guard/hooks.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "ops/input/op_fields.h"

namespace waggle::cli {
namespace {

// Each worktree has its own agent, and each repository its own swarm.
struct WorktreeFiles {
  WorktreePtr worktree;
  std::vector<std::string> paths;
};

// Set by kTransactionHook, which runs when the commit exists and HEAD is about to move to it.
std::string pending_commit() {
  return variable_or_empty("WAGGLE_GUARD_COMMIT");
}

// A directory also stands for the files in it that git does not ignore.
std::vector<std::string> with_directory_contents(std::vector<std::string> paths) {
  namespace fs = std::filesystem;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    const fs::path directory = paths[i];
    if (std::error_code ignored; !fs::is_directory(fs::symlink_status(directory, ignored)))
      continue;
    const auto listed =
        run_git(directory, {"ls-files", "-z", "--cached", "--others", "--exclude-standard"});
    for (const std::string& name : output_fields(listed.value_or(""), '\0'))
      // A submodule that is not checked out lists itself.
      if (!name.starts_with("./") && !name.starts_with("../")) paths.push_back(directory / name);
  }
  return paths;
}

// Nobody can have claimed a file that is in no repository, so it is left out.
std::vector<WorktreeFiles> group_by_worktree(const std::vector<std::string>& paths) {
  std::vector<WorktreeFiles> groups;
  const auto add = [&](const std::string& given, FinalLink link) {
    std::optional<RepositoryFile> file = locate_file(given, PathBase::kCurrentDirectory, link);
    if (!file) return;
    auto group = std::ranges::find(groups, file->worktree, &WorktreeFiles::worktree);
    if (group == groups.end()) group = groups.insert(group, {file->worktree, {}});
    if (group->paths.empty() || group->paths.back() != file->path)
      group->paths.push_back(std::move(file->path));
  };
  for (const std::string& given : paths) {
    add(given, FinalLink::kKeep);
    // An editor may replace a symbolic link, or write through it.
    if (std::error_code ignored; std::filesystem::is_symlink(given, ignored))
      add(given, FinalLink::kFollow);
  }
  return groups;
}

Result<std::vector<WorktreeFiles>> files_to_check(const Arguments& arguments) {
  if (arguments.flag("staged") == arguments.has("paths"))
    return wrong("give either PATH or --staged");
  if (arguments.has("paths"))
    return group_by_worktree(with_directory_contents(arguments.texts("paths")));
  const WorktreePtr worktree = current_worktree();
  if (!worktree) return wrong("the current directory is not in a git repository");
  Result<std::vector<std::string>> paths = guard::changed_paths(*worktree, pending_commit());
  if (!paths) return std::unexpected(paths.error());
  std::vector<WorktreeFiles> groups;
  if (!paths->empty()) groups.push_back({worktree, *std::move(paths)});
  return groups;
}

Result<Reply> ask_guard(const Config& config, const Request& request) {
  const auto client = dial(config);
  if (!client) return std::unexpected(client.error());
  return ClientExecutor(**client, client_options(config)).execute(request);
}

// Reports a failure, and returns its exit code.
std::expected<Reply, int> check_worktree(CommandLine line, const WorktreeFiles& files) {
  set_acting_worktree(files.worktree);
  const Result<Config> config = command_config(line);
  if (!config) return std::unexpected(fail_usage(config.error().text, line.json));
  guard::warn_if_unchecked(files.worktree);
  const std::string name = file_holder_name(line.arguments.text("agent"));
  line.arguments.set("paths", Json::Array(files.paths.begin(), files.paths.end()));
  if (!name.empty()) line.arguments.set("agent", name);
  const auto request = request_from(line);
  if (!request) return std::unexpected(request.error());
  Result<Reply> reply = ask_guard(*config, *request);
  if (reply) return *std::move(reply);
  std::string text = "cannot check for claimed files: " + reply.error().text;
  if (line.arguments.flag("staged"))
    text += "; to commit without the check, use git commit --no-verify or set WAGGLE_GUARD=off";
  return std::unexpected(fail({reply.error().code, std::move(text)}, line.json));
}

void add_refusal(Reply& total, Reply refusal) {
  if (total.ok()) {
    total = std::move(refusal);
    return;
  }
  Json blocked = *total.body.find("blocked");
  for (const Json& item : *refusal.body.find("blocked")->array()) blocked.push(item);
  total.message += "; " + refusal.message;
  total.body.set("blocked", std::move(blocked)).set("text", total.message);
}

}  // namespace

int check_guard(const CommandLine& line, const Config& config) {
  const Result<std::vector<WorktreeFiles>> groups = files_to_check(line.arguments);
  if (!groups) return fail_usage(groups.error().text, line.json);
  Reply total{Json::object({{"ok", true}, {"blocked", Json::Array{}}})};
  for (const WorktreeFiles& files : *groups) {
    std::expected<Reply, int> reply = check_worktree(line, files);
    if (!reply) return reply.error();
    if (!reply->ok()) add_refusal(total, *std::move(reply));
  }
  if (line.json) return print_reply(total, true);
  if (total.ok()) return kExitDone;
  say(total.message);
  if (line.arguments.flag("staged"))
    say(
        fmt::format("the commit is refused for {}; if the claim is yours, set WAGGLE_AGENT to the "
                    "holder's name{}",
                    file_holder_name(line.arguments.text("agent")),
                    config.key.empty() ? "" : " and WAGGLE_KEY to its key"));
  return exit_code(total.code);
}

}  // namespace waggle::cli
