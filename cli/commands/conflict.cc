// `waggle conflict ls|show|diff|resolve`: what waits for a person, and how a person settles it.

#include "protocol/writes/conflict.h"

#include <fmt/format.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "crdt/stub.h"
#include "ops/json/record_json.h"
#include "ops/queries/conflicts.h"
#include "protocol/values/sealed.h"
#include "resolver/json/json_merge.h"
#include "resolver/text/diff3.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kSidePreviewBytes = 60;

std::string side_cell(const Arguments& side, std::size_t bytes_max) {
  return side.flag("exists") ? register_cell(side.json(), bytes_max) : "(absent)";
}

std::string cell(const std::string& json) {
  return json.empty() ? "(absent)" : printable(json, kSidePreviewBytes);
}

// Where A and another side differ: JSON by path, text by line. With what both began from only where
// both changed it: the rest can be merged.
std::string difference(const Register& a, const Register& b, const std::string& name,
                       const std::optional<Register>& ancestor) {
  const bool json = a.content == ContentType::kJson && b.content == ContentType::kJson;
  const auto base = parse_json_document(ancestor && json ? ancestor->bytes : "{}");
  const auto first = parse_json_document(a.bytes);
  const auto second = parse_json_document(b.bytes);
  if (json && base && first && second) {
    TableRows rows = {{"PATH", "A", name}};
    if (ancestor) rows.front().emplace_back("ANCESTOR");
    for (const JsonConflict& one : merge_json(*base, *first, *second).conflicts) {
      rows.push_back(
          {printable(one.path.empty() ? "/" : one.path, 64), cell(one.ours), cell(one.theirs)});
      if (ancestor) rows.back().push_back(cell(one.base));
    }
    if (rows.size() > 1) return table(rows);
    return ancestor ? "no path was changed by both\n" : "no path has two different values\n";
  }
  TextMergeOptions options;
  options.ours_label = "A";
  options.theirs_label = name;
  const bool lines = ancestor && ancestor->content == ContentType::kText;
  std::string text =
      merge_text(lines ? ancestor->bytes : std::string(), a.bytes, b.bytes, options).text;
  if (!text.empty() && text.back() != '\n') text += '\n';
  return text;
}

int diff(const CommandLine& line, const ParkedConflict& conflict) {
  const Register nothing{ContentType::kText, {}};
  for (const ConflictSide& side : conflict.sides) {
    if (side.value && stub_of(&*side.value))
      return fail(
          {Code::kRejected, fmt::format("{}: a value of more than 1 MiB cannot be compared; "
                                        "`waggle conflict show` has its size and hash",
                                        text_of(conflict.id))},
          line.json);
    if (side.value && side.value->content == ContentType::kSealed)
      return fail({Code::kDenied, fmt::format("{}: a value is {}", text_of(conflict.id),
                                              to_text(note_of(*side.value)))},
                  line.json);
  }
  std::string text;
  for (std::size_t i = 1; i < conflict.sides.size(); ++i)
    text += fmt::format(
        "A and {}, by {}:\n{}", side_name(i), writer_word(conflict.sides[i].agent),
        difference(conflict.sides[0].value.value_or(nothing),
                   conflict.sides[i].value.value_or(nothing), side_name(i), conflict.ancestor));
  return print_report(Report{conflict_json(conflict).set("diff", text), text}, line.json);
}

}  // namespace

int print_conflicts(const Invocation& call, const Arguments& reply) {
  const std::string glob = call.arguments.text("glob");
  TableRows rows = {{"CONFLICT", "KEY", "KIND", "SIDES", "PARKED", "CURRENT"}};
  for (const Arguments& one : items_of(reply, "conflicts")) {
    const std::vector<Arguments> sides = items_of(one, "sides");
    rows.push_back({one.text("conflict"), printable(one.text("key"), 64), one.text("kind"),
                    std::to_string(sides.size()), one.text("parked_at"),
                    side_cell(sides.front(), kSidePreviewBytes)});
  }
  return print_table(
      rows, glob.empty() ? fmt::format("no parked conflicts in swarm '{}'", call.options.swarm)
                         : fmt::format("no parked conflicts match '{}' in swarm '{}'",
                                       printable(glob, 64), call.options.swarm));
}

int print_conflict(const Invocation&, const Arguments& reply) {
  const std::vector<Arguments> sides = items_of(reply, "sides");
  const bool replaced = reply.has("current_version");
  std::string text =
      fmt::format("{} of '{}', {}, parked {}\n", reply.text("conflict"),
                  printable(reply.text("key"), 128), reply.text("kind"), reply.text("parked_at"));
  TableRows rows = {{"SIDE", "BY", "VERSION", "WRITTEN", "VALUE"}};
  std::string choices;
  for (const Arguments& side : sides) {
    rows.push_back({side.text("side"), writer_word(AgentId(side.text("agent"))),
                    side.text("version"), side.has("written_at") ? side.text("written_at") : "-",
                    side_cell(side, 2 * kSidePreviewBytes)});
    choices += side.text("side") + '|';
  }
  rows[1].front() += replaced ? " (replaced)" : " (current)";
  text += table(rows);
  const Json* ancestor = reply.find("ancestor");
  text += fmt::format("common ancestor: {}\n", ancestor != nullptr
                                                   ? register_cell(*ancestor, 2 * kSidePreviewBytes)
                                                   : "(unknown, so the sides cannot be merged)");
  if (const std::uint64_t version = reply.natural("current_version"); replaced)
    text +=
        fmt::format("'{}' was {} since: {}, version {}; to overwrite that, add --if-version {}\n",
                    printable(reply.text("key"), 128), version != 0 ? "written" : "deleted",
                    version != 0 ? reply.text("current_preview") : "(absent)", version, version);
  text += fmt::format(
      "to resolve: waggle conflict resolve {} --if-state {} --take {}{}dismiss, or --value\n",
      reply.text("conflict"), reply.text("state"), choices, ancestor != nullptr ? "merged|" : "");
  return print(text) ? kExitDone : kExitFailure;
}

int conflict_diff(const CommandLine& line, const Config& config) {
  const std::string name = line.arguments.text("conflict");
  if (const auto id = parse_conflict_id(name); !id) return fail_usage(id.error().text, line.json);
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  const auto found = find_conflict(**client, name, config.timeout_millis);
  return found ? diff(line, *found) : fail(found.error(), line.json);
}

}  // namespace waggle::cli
