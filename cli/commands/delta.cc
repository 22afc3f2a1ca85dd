// `waggle delta`: what changed since a cursor, pulled once.

#include <utility>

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

Result<Reply> read_pages(const Invocation& call, decltype(Request::take_records) take) {
  Request request = call.request;
  request.take_records = std::move(take);
  request.takes_pages = true;
  return call.executor.execute(request);
}

int print_delta_json(const Invocation& call) {
  PagedJsonList list("changes");
  std::string items;
  bool printed = true;
  Result<Reply> reply = read_pages(call, [&](std::span<const Change> changes) {
    items.clear();
    append_changes(items, changes);
    printed = printed && list.add(items);
    return printed;
  });
  if (!reply) return fail(reply.error(), true);
  reply->body.erase("changes");
  return printed && list.finish(reply->body) ? exit_code(reply->code) : kExitFailure;
}

}  // namespace

int run_delta(const Invocation& call) {
  warn_of_pattern(call.arguments.text("prefix"));
  const auto since = call.client.parse_cursor(call.arguments.text("since"));
  if (!since) return fail_usage("--since: " + since.error().text, call.line.json);
  if (call.line.json) return print_delta_json(call);
  PagedTable rows({"VERSION", "KEY", "TYPE", "VALUE"});
  bool printed = true;
  const bool folds = output_is_terminal() && call.arguments.text("prefix").empty();
  std::size_t folded = 0;
  const Result<Reply> reply = read_pages(call, [&](std::span<const Change> changes) {
    for (const Change& change : changes) {
      if (folds && is_coordination_key(change.key)) {
        ++folded;
        continue;
      }
      const Record& record = *change.record;
      printed =
          printed &&
          rows.add({std::to_string(record.version.value()), change.key.value(),
                    record.live() ? std::string(type_word(*record.value)) : "deleted",
                    record.live() ? preview(*record.value, kChangePreviewBytes) : std::string()});
    }
    return printed;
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
  if (!printed || !rows.finish()) return kExitFailure;
  if (folded > 0)
    say(fmt::format("{} not shown, such as tasks and claims; list them with --prefix '~'",
                    counted(folded, "internal key")));
  say(fmt::format("{}, {}, up to {}", counted(rows.size() + folded, "change"),
                  size_text(delta.natural("bytes")), delta.text("to")));
  return kExitDone;
}

}  // namespace waggle::cli
