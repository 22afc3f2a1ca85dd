// `waggle guard check`.

#include <utility>

#include <fmt/format.h>

#include "cli/args/operation_request.h"
#include "cli/commands/commands.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "ops/op_fields.h"

namespace waggle::cli {
namespace {

// Nobody can have claimed a file that is in no repository, so it is left out.
Result<std::vector<std::string>> paths_to_check(const Arguments& arguments) {
  if (arguments.flag("staged") == arguments.has("paths"))
    return wrong("give either PATH or --staged");
  if (arguments.flag("staged")) return staged_paths();
  std::vector<std::string> paths;
  // An editor may replace a symbolic link, or write through it.
  for (const std::string& given : arguments.texts("paths"))
    for (const FinalLink link : {FinalLink::kKeep, FinalLink::kFollow}) {
      std::optional<std::string> path = repository_path(given, PathBase::kCurrentDirectory, link);
      if (path && (paths.empty() || paths.back() != *path)) paths.push_back(*std::move(path));
    }
  return paths;
}

Result<Reply> ask_guard(const Config& config, const Request& request) {
  const auto client = dial(config);
  if (!client) return std::unexpected(client.error());
  return ClientExecutor(**client, client_options(config)).execute(request);
}

}  // namespace

int check_guard(const CommandLine& line, const Config& config) {
  const Result<std::vector<std::string>> paths = paths_to_check(line.arguments);
  if (!paths) return fail_usage(paths.error().text, line.json);
  const Reply nothing_claimed{Json::object({{"ok", true}, {"blocked", Json::Array{}}})};
  if (paths->empty()) return line.json ? print_reply(nothing_claimed, true) : kExitDone;

  CommandLine resolved = line;
  const std::string name = file_holder_name(line.arguments.text("agent"));
  resolved.arguments.set("paths", Json::Array(paths->begin(), paths->end()));
  if (!name.empty()) resolved.arguments.set("agent", name);
  const auto request = request_from(resolved);
  if (!request) return request.error();

  const bool committing = line.arguments.flag("staged");
  const Result<Reply> reply = ask_guard(config, *request);
  if (!reply)
    return fail(
        {reply.error().code,
         fmt::format(
             "cannot check for claimed files: {}{}", reply.error().text,
             committing ? "; to commit without the check, use git commit --no-verify" : "")},
        line.json);
  if (line.json) return print_reply(reply, true);
  if (reply->ok()) return kExitDone;
  say(reply->message);
  if (committing)
    say(
        fmt::format("the commit is refused for {}; if the claim is yours, set WAGGLE_AGENT to the "
                    "holder's name{}",
                    name, config.key.empty() ? "" : " and WAGGLE_KEY to its key"));
  return exit_code(reply->code);
}

}  // namespace waggle::cli
