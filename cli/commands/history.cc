// `waggle log`, `waggle diff` and `waggle revert`.

#include "ops/queries/history.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/limits.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/input/durations.h"
#include "ops/json/value_json.h"
#include "ops/queries/state_diff.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kDiffPreviewBytes = 200;
constexpr std::size_t kShortChecksum = 8;

std::string log_table(const std::vector<LogOperation>& page, bool with_heading) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : printable(text); };
  TableRows rows = {
      {"REVISION", "PARENT", "TIME", "WRITER", "USER", "DEVICE", "OP", "CHECKSUM", "KEY"}};
  for (const LogOperation& one : page)
    rows.push_back({std::to_string(one.revision.value()),
                    one.parent ? std::to_string(one.parent.value()) : "-",
                    wall_text(one.wall_millis), or_dash(one.origin.agent.value()),
                    or_dash(one.origin.user), or_dash(one.origin.device), one.verb,
                    one.deleted ? "-" : to_hex(one.checksum).substr(0, kShortChecksum),
                    printable(one.key.value())});
  const std::string text = table(rows);
  return with_heading ? text : text.substr(text.find('\n') + 1);
}

std::string log_lines(const std::vector<LogOperation>& page) {
  std::string text;
  for (const LogOperation& operation : page) text += operation_json(operation).dump() + '\n';
  return text;
}

// Long values are shown from shortly before their first difference.
std::string diff_lines(const Key& key, const KeyDifference& sides) {
  const std::string before = sides.before ? preview(*sides.before->value, limits::kFrameBytes) : "";
  const std::string after = sides.after ? preview(*sides.after->value, limits::kFrameBytes) : "";
  const auto same =
      static_cast<std::size_t>(std::ranges::mismatch(before, after).in1 - before.begin());
  std::size_t start = same > kDiffPreviewBytes / 2 ? same - kDiffPreviewBytes / 4 : 0;
  while (start > 0 && (static_cast<unsigned char>(before[start]) & 0xc0) == 0x80) --start;
  const auto line = [&](char sign, std::string_view text) {
    return fmt::format("{} {}: {}{}\n", sign, printable(key.value()), start > 0 ? "..." : "",
                       beginning_of(text.substr(start), kDiffPreviewBytes));
  };
  return (sides.before ? line('-', before) : "") + (sides.after ? line('+', after) : "");
}

}  // namespace

int run_log(const Invocation& call) {
  bool first = true;
  bool printed = true;
  const auto print_page = [&](const std::vector<LogOperation>& page) {
    if (!page.empty())
      printed =
          print(call.line.json ? log_lines(page) : log_table(page, std::exchange(first, false)));
    return printed;
  };
  const auto extent =
      read_log(call.executor, call.arguments, call.arguments.natural("limit"), print_page);
  if (!extent) return fail(extent.error(), call.line.json);
  if (!printed) return kExitFailure;
  if (extent->oldest && !call.arguments.has("since"))
    say(fmt::format("operations up to revision {} are not kept", extent->oldest.value()));
  if (extent->more) say(fmt::format("continue with --since {}", extent->until.value()));
  return kExitDone;
}

int print_diff(const Invocation& call) {
  std::string text;
  const Result<Reply> reply = call.read([&](std::span<const Change> sides) {
    text += diff_lines(sides[0].key, {.before = sides[0].record, .after = sides[1].record});
    return true;
  });
  if (!reply) return fail(reply.error(), false);
  return print(text) ? kExitDone : kExitFailure;
}

int print_revert(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply) return fail(reply.error(), false);
  std::string text;
  for (const Json& item : *reply->body.find("reverted")->array()) {
    const Arguments undo(item);
    text += fmt::format("{} {}{}\n", undo.text("action"), printable(undo.text("key")),
                        undo.natural("version") != 0 ? " to version " + undo.text("version") : "");
  }
  for (const Json& item : *reply->body.find("skipped")->array()) {
    const Arguments undo(item);
    text +=
        fmt::format("skip {}: {}\n", printable(undo.text("key")), printable(undo.text("reason")));
  }
  if (!print(text)) return kExitFailure;
  if (text.empty())
    say(fmt::format("'{}' has no writes to revert; `waggle log` lists the writers",
                    call.arguments.text("by")));
  else if (call.arguments.flag("dry_run"))
    say("dry run: nothing was written");
  return reply->ok() ? kExitDone : fail({reply->code, reply->message}, false);
}

}  // namespace waggle::cli
