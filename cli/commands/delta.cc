// `waggle delta`: what changed since a cursor, pulled once.

#include <fmt/format.h>

#include "base/size_text.h"
#include "cli/commands/feed.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/json/record_json.h"
#include "protocol/keys/keyspace.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kChangePreviewBytes = 60;

// Tasks, claims and votes are keys too, and would crowd out the application's own.
bool is_coordination_key(const Key& key) {
  const Keyspace* const space = keyspace_of(key.value());
  return space != nullptr && !space->portable;
}

}  // namespace

int run_delta(const Invocation& call) {
  warn_of_pattern(call.arguments.text("prefix"));
  const auto since = call.client.parse_cursor(call.arguments.text("since"));
  if (!since) return fail_usage("--since: " + since.error().text, call.line.json);
  if (call.line.json) return print_reply(call.executor.execute(call.request), true);
  TableRows rows = {{"VERSION", "KEY", "TYPE", "VALUE"}};
  const bool folds = output_is_terminal() && call.arguments.text("prefix").empty();
  std::size_t folded = 0;
  const Result<Reply> reply = call.read([&](std::span<const Change> changes) {
    for (const Change& change : changes) {
      if (folds && is_coordination_key(change.key)) {
        ++folded;
        continue;
      }
      const Record& record = *change.record;
      rows.push_back({std::to_string(record.version.value()), printable(change.key.value()),
                      record.live() ? std::string(type_word(*record.value)) : "deleted",
                      record.live() ? preview(*record.value, kChangePreviewBytes) : std::string()});
    }
    return true;
  });
  if (!reply) return fail(reply.error(), false);
  if (!reply->ok())
    return fail({reply->code, fmt::format("there is no delta from {}: {}. Get the whole state with "
                                          "--or-snapshot",
                                          to_text(*since), reply->message)},
                false);
  const Arguments delta(reply->body);
  if (delta.flag("snapshot") && since->revision)
    say(fmt::format("there is no delta from {}, this is the whole state", to_text(*since)));
  if (rows.size() > 1 && !print(table(rows))) return kExitFailure;
  if (folded > 0)
    say(fmt::format("{} not shown, such as tasks and claims; list them with --prefix '~'",
                    counted(folded, "internal key")));
  say(fmt::format("{}, {}, up to {}", counted(rows.size() - 1 + folded, "change"),
                  size_text(delta.natural("bytes")), delta.text("to")));
  return kExitDone;
}

}  // namespace waggle::cli
