// The writes of `waggle state`, `waggle clear` and `waggle swarm rm`.

#include <algorithm>
#include <iostream>

#include <fmt/format.h>
#include <unistd.h>

#include "base/glob.h"
#include "cli/args/operation_request.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"

namespace waggle::cli {
namespace {

int report_revision(const Invocation& call, const Result<Reply>& reply) {
  if (call.line.json || !reply || !reply->ok()) return print_reply(reply, call.line.json);
  const Arguments outcome(reply->body);
  if (!outcome.has("revision")) return kExitDone;  // an ephemeral key
  // For scripts the bare number, which is what --if-version and --at-least take.
  const std::string revision = outcome.text("revision");
  const std::string level = outcome.text("level");
  if (!print_line(output_is_terminal() ? fmt::format("revision {} of swarm '{}', {}", revision,
                                                     call.options.swarm, level)
                                       : revision))
    return kExitFailure;
  if (outcome.has("text")) say(outcome.text("text"));
  if (level == to_text(Level::kMemory))
    say(fmt::format("revision {} is in the coordinator's memory only", revision));
  if (level == to_text(Level::kWritten))
    say(fmt::format("revision {} is not yet synced to the coordinator's disk", revision));
  return kExitDone;
}

bool is_type_mismatch(const Result<Reply>& reply) {
  return reply && Arguments(reply->body).text("reason") == to_text(Reason::kTypeMismatch);
}

// Adds "yes" to the request once the user has confirmed it. The error is the exit code.
std::expected<Request, int> confirm_deletion(const Invocation& call) {
  const std::string& name = call.options.swarm;
  const bool json = call.line.json;
  const bool confirmed = call.arguments.flag("yes");
  if (!confirmed && (isatty(STDIN_FILENO) != 1 || !errors_to_terminal()))
    return std::unexpected(fail_usage(
        fmt::format("deleting every key of swarm '{}' needs --yes when there is no terminal", name),
        json));
  const auto found = call.executor.query(StatusQuery{});
  if (!found) return std::unexpected(fail(found.error(), json));
  const auto swarm = std::ranges::find(found->swarms, SwarmId(name), &SwarmInfo::swarm);
  if (swarm == found->swarms.end())
    return std::unexpected(
        fail({Code::kNotFound, fmt::format("there is no swarm '{}'", name)}, json));
  if (!confirmed) {
    say(fmt::format(
        "this deletes {} of swarm '{}' for all agents. Type the swarm's name to confirm:",
        counted(swarm->keys, "key"), name));
    std::string answer;
    if (!std::getline(std::cin, answer) || answer != name) {
      say("nothing was deleted");
      return std::unexpected(kExitFailure);
    }
  }
  Request request = call.request;
  request.arguments.set("yes", true);
  return request;
}

}  // namespace

int print_write(const Invocation& call) {
  return report_revision(call, call.executor.execute(call.request));
}

int print_delete(const Invocation& call) {
  Result<Reply> reply = call.executor.execute(call.request);
  if (reply && reply->code == Code::kNotFound && !is_plain_key(call.arguments.text("key")))
    reply->message += "; a key is not a pattern, use `waggle state rm --prefix PREFIX`";
  return report_revision(call, reply);
}

// An edit is for a text by default. If the key holds a list, --list is implied.
int run_sequence_edit(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  const Arguments& given = call.line.arguments;
  if (!is_type_mismatch(reply) || given.flag("list") || given.flag("objects") || given.has("field"))
    return report_revision(call, reply);
  CommandLine for_list = call.line;
  for_list.arguments.set("list", true);
  const auto request = request_from(for_list);
  if (!request) return request.error();
  const Result<Reply> retried = call.executor.execute(*request);
  return report_revision(call, is_type_mismatch(retried) ? reply : retried);
}

int run_swarm_delete(const Invocation& call) {
  const auto request = confirm_deletion(call);
  return request ? print_reply(call.executor.execute(*request), call.line.json) : request.error();
}

int run_clear(const Invocation& call) {
  const auto request = confirm_deletion(call);
  return request ? report_revision(call, call.executor.execute(*request)) : request.error();
}

}  // namespace waggle::cli
