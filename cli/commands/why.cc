// `waggle why`, and the waiters in `waggle claim ls`.

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/shell_word.h"
#include "cli/commands/operation_command.h"
#include "ops/input/durations.h"

namespace waggle::cli {
namespace {

// The options that a suggested command needs to reach the same swarm with the same rights. The
// coordinator names the swarm itself, unless it is the default one.
std::string connection_options(const CommandLine& line) {
  std::string words;
  const auto add = [&](std::string_view flag, const std::optional<std::string>& value) {
    if (value) words += fmt::format(" {} {}", flag, shell_word(*value));
  };
  add("--config", line.config);
  add("--coordinator", line.coordinator);
  add("--key", line.key);
  add("--coordinator-key", line.coordinator_key);
  if (line.swarm == "default") add("--swarm", line.swarm);
  return words;
}

Json::Array findings_with_options(const Arguments& reply, const std::string& options) {
  Json::Array findings;
  for (Arguments& finding : items_of(reply, "findings")) {
    Json::Array commands;
    for (std::string& command : finding.texts("commands"))
      commands.emplace_back(command.insert(std::min(command.find(' '), command.size()), options));
    finding.set("commands", std::move(commands));
    findings.push_back(finding.json());
  }
  return findings;
}

std::string finding_text(const Arguments& finding) {
  std::string cause = finding.text("cause");
  std::ranges::replace(cause, '_', ' ');
  const std::int64_t seconds = finding.integer("age_ms") / 1000;
  std::string text =
      fmt::format("{}, for {}\n  {}\n  {}\n", printable(cause),
                  seconds > 0 ? duration_text(seconds * 1000) : "under 1 s",
                  printable(finding.text("text")), printable(finding.text("advice")));
  for (const std::string& command : finding.texts("commands"))
    text += fmt::format("    {}\n", printable(command));
  return text;
}

// For an answer without findings.
const char* verdict_text(const Arguments& reply) {
  if (reply.flag("restricted"))
    return "No cause is visible to you, but the access rules may hide one.\n";
  if (reply.has("facts")) return "No fault was found, but work is delayed:\n";
  if (!reply.has("progress") || reply.flag("incomplete")) return "No cause was found.\n";
  return reply.text("progress") == "none"
             ? "No cause was found, but there is no sign of progress.\n"
             : "Nothing is stuck.\n";
}

}  // namespace

int run_why(const Invocation& call) {
  Result<Reply> result = call.executor.execute(call.request);
  if (!result) return print_reply(result, call.line.json);
  Arguments reply(result->body);
  reply.set("findings", findings_with_options(reply, connection_options(call.line)));
  result->body = reply.json();
  if (call.line.json) return print_reply(result, true);

  std::string text;
  for (const Arguments& subject : items_of(reply, "subject"))
    text += printable(subject.text("text")) + '\n';
  const std::vector<Arguments> findings = items_of(reply, "findings");
  for (const Arguments& finding : findings)
    text += (text.empty() ? "" : "\n") + finding_text(finding);
  const auto is_standstill = [](const Arguments& one) { return one.text("cause") == "standstill"; };
  if (reply.flag("rejoining"))
    text += "The coordinator has just started, and workers may still return. Ask again shortly.\n";
  else if (findings.empty() && reply.natural("omitted") == 0)
    text += verdict_text(reply);
  for (const std::string& fact : reply.texts("facts")) text += printable(fact) + '\n';
  if (reply.flag("incomplete"))
    text += "There is too much to examine in full, so causes may be missing. Ask about one task.\n";
  if (std::ranges::none_of(findings, is_standstill)) {
    std::string rest = reply.has("summary") ? printable(reply.text("summary")) + '\n' : "";
    if (reply.has("oldest")) rest += "Oldest open work:\n";
    for (const std::string& chain : reply.texts("oldest"))
      rest += fmt::format("  {}\n", printable(chain));
    text += (findings.empty() || rest.empty() ? "" : "\n") + rest;
  }
  if (!print(text)) return kExitFailure;
  if (const std::uint64_t omitted = reply.natural("omitted"); omitted > 0)
    say(fmt::format("{} not shown; name a task, key or agent to see its own",
                    counted(omitted, "more finding")));
  if (const std::uint64_t waits = reply.natural("short_waits"); waits > 0)
    say(fmt::format("{} not shown; see them with --min-age 0s", counted(waits, "short wait")));
  return kExitDone;
}

int print_claim_waiters(const Arguments& reply) {
  TableRows rows = {{"WAITING FOR", "WAITER", "PLACE", "WAITED"}};
  for (const Arguments& waiter : items_of(reply, "waiters"))
    rows.push_back({printable(waiter.text("pattern"), 64), printable(waiter.text("agent")),
                    waiter.text("place"), duration_text(waiter.integer("waited_ms"))});
  return rows.size() == 1 || print('\n' + table(rows)) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
