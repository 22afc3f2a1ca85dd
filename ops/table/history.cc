// Operations on a swarm's history, and export and import.

#include "ops/queries/history.h"

#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "ops/history/purge.h"
#include "ops/history/restore.h"
#include "ops/history/revert.h"
#include "ops/history/transfer.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "ops/json/whole_values.h"
#include "ops/queries/state_diff.h"
#include "ops/table/rows.h"
#include "protocol/sessions/instance.h"

namespace waggle::cli {
namespace {

constexpr std::uint64_t kDefaultLogLimit = 1000;

Status check_log_filters(Request& request) {
  const std::string prefix = request.arguments.text("prefix");
  if (prefix.size() > limits::kKeyBytes || !is_utf8(prefix))
    return wrong(fmt::format("the prefix must be UTF-8 of at most {} bytes", limits::kKeyBytes));
  if (!request.arguments.has("by")) return {};
  const AgentId by(request.arguments.text("by"));
  if (Status valid = check_agent_id(by.value()); !valid) return valid;
  if (const AgentId owner = owner_of_instance(by); owner != by)
    return wrong(
        fmt::format("'{}' is an instance, and the log names only its agent; use '{}', "
                    "which covers all of its instances",
                    by.value(), owner.value()));
  return {};
}

Result<Reply> call_log(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const std::uint64_t limit =
      arguments.has("limit") ? arguments.natural("limit") : kDefaultLogLimit;
  Json::Array listed;
  const auto extent =
      read_log(executor, arguments, limit, [&](const std::vector<LogOperation>& page) {
        for (const LogOperation& operation : page) listed.push_back(operation_json(operation));
        return true;
      });
  if (!extent) return std::unexpected(extent.error());
  Reply reply{};
  reply.body.set("oldest", extent->oldest.value()).set("until", extent->until.value());
  reply.body.set("more", extent->more).set("operations", std::move(listed));
  return reply;
}

Result<Reply> call_diff(ClientExecutor& executor, const Request& request) {
  const Result<StateDiff> difference = diff_states(executor, request.arguments);
  if (!difference) return std::unexpected(difference.error());
  Json::Array changes;
  for (const auto& [key, sides] : difference->keys) {
    if (request.take_records) {
      const Change both[] = {{key, sides.before}, {key, sides.after}};
      request.take_records(both);
      continue;
    }
    const char* const otherwise = sides.after ? "modified" : "deleted";
    Json& change = changes.emplace_back();
    change.set("key", key.value()).set("change", sides.before ? otherwise : "added");
    change.set("before", record_json({key, sides.before}))
        .set("after", record_json({key, sides.after}));
  }
  Reply reply{};
  reply.body.set("from", difference->from.value()).set("to", difference->to.value());
  reply.body.set("changes", std::move(changes));
  return reply;
}

Result<Reply> call_export(ClientExecutor& executor, const Request& request) {
  if (request.arguments.has("after") && !request.arguments.has("at"))
    return wrong(R"("after" needs "at", so that all pages show one revision; )"
                 R"(pass the "cursor" of the first page)");
  Json::Array records;
  bool more = false;
  const auto summary = export_records(executor, request.arguments, [&](Json::Array page) {
    more = !records.empty() && !page.empty();
    if (records.empty()) records = std::move(page);
    return !more;
  });
  if (!summary) return std::unexpected(summary.error());
  for (const Json& record : records)
    if (record.find("stub") != nullptr)
      return wrong(
          fmt::format("'{}' holds more than 1 MiB, which fits in no reply; use `waggle state "
                      "export`, or leave the key out with \"glob\"",
                      Arguments(record).text("key")));
  Reply reply{Json::object({{"more", more}, {"records", std::move(records)}})};
  if (more) reply.body.set("cursor", to_text(summary->at));
  if (const auto& omitted = summary->omitted; !omitted.empty())
    reply.body.set("omitted", Json::Array(omitted.begin(), omitted.end()));
  return reply;
}

Result<Reply> call_import(ClientExecutor& executor, const Request& request) {
  const Json* records = request.arguments.find("records");
  if (records == nullptr || records->array() == nullptr)
    return wrong(R"(expected "records": a list of objects)");
  std::vector<Entry> entries;
  const ImportTarget target{executor.options().swarm, request.arguments.flag("if_version")};
  std::size_t number = 0;
  for (const Json& record : *records->array()) {
    ++number;
    if (const Status added = add_import_entries(record, target, entries); !added)
      return wrong(fmt::format("record {}: {}", number, added.error().text));
  }
  const Result<std::size_t> done =
      import_entries(executor, std::move(entries), [](std::size_t, std::size_t) {});
  if (!done) return std::unexpected(done.error());
  Reply reply{Json::object({{"imported", std::uint64_t{*done}}})};
  add_last_commit(reply.body, executor.observed());
  return reply;
}

}  // namespace

std::vector<Operation> history_rows() {
  using enum ParameterType;
  const Parameter since{"since", kCursor, "--since REVISION",
                        "Only operations after this revision"};
  const Parameter by{"by", kString, "--by AGENT",
                     "Only this agent's operations; commands without a key are ~client"};
  const Parameter prefix{"prefix", kString, "--prefix TEXT", "Only keys with this prefix"};
  const Parameter if_version{"if_version", kNatural, "--if-version N",
                             "Only if the key has this version; 0 if it must be absent"};
  return {
      {.name = "log",
       .command = "log",
       .summary = "List past operations, oldest first",
       .parameters = {{"key", kKey, "KEY", "Only this key"},
                      since,
                      by,
                      prefix,
                      {"limit", kPositive, "--limit N",
                       "Stop after N operations, at the end of a commit"}},
       .example = R"({"key":"plan"})",
       .cli_example = "plan",
       .build = check_log_filters,
       .call = call_log,
       .touches = touches::named_keys},
      {.name = "diff",
       .command = "diff",
       .summary = "Compare the state at two revisions",
       .parameters = {Parameter{"from", kCursor, "FROM", "First revision"}.required(),
                      {"to", kCursor, "TO", "Second revision; the latest by default"},
                      prefix},
       .example = R"({"from":0,"to":1})",
       .cli_example = "0 1",
       .build = check_log_filters,
       .call = call_diff,
       .touches = touches::named_keys},
      {.name = "restore",
       .command = "state restore",
       .summary = "Write an earlier value again, even if the key was deleted",
       .effect = Effect::kWrite,
       .parameters =
           {key_parameter(),
            Parameter{"at", kCursor, "--at REVISION", "Take the value at this revision"}.required(),
            if_version, token_parameter()},
       .example = R"({"key":"plan","at":1})",
       .cli_example = "plan --at 1",
       .call = call_restore,
       .touches = touches::named_keys,
       .only_commits = true},
      {.name = "revert",
       .command = "revert",
       .summary = "Undo an agent's writes with new commits",
       .effect = Effect::kWrite,
       .parameters = {by.required(),
                      since.required(),
                      prefix,
                      {"dry_run", kFlag, "--dry-run", "Show what would change, and write nothing"},
                      token_parameter()},
       .example = R"({"by":"scout","since":0,"dry_run":true})",
       .cli_example = "--by scout --since 0 --dry-run",
       .cli_help =
           "Keys that others changed since are listed and left alone; the exit code is then 4.",
       .build = check_log_filters,
       .call = call_revert,
       .touches = touches::named_keys,
       .only_commits = true},
      {.name = "purge",
       .summary = "Delete a key and erase its history",
       .effect = Effect::kAdmin,
       .parameters = {key_parameter(),
                      if_version,
                      dependencies_parameter(),
                      token_parameter(),
                      {"wait", kFlag, "--wait", "Return once the store's files no longer hold it"},
                      {"timeout", kDuration, "", "How long to wait; 10 minutes by default"}},
       .example = R"({"key":"job/1","wait":true})",
       .call = call_purge,
       .touches = touches::named_keys,
       .erases_history = true,
       .only_commits = true},
      {.name = "export",
       .command = "state export",
       .summary = "Export keys and their values as JSON",
       .parameters = {{"glob", kString, "GLOB", "Only keys that match this pattern"},
                      {"after", kString, "", "Start after this key; needs at"},
                      {"at", kCursor, "", "The state to export; the latest by default"}},
       .example = R"({"glob":"job/*"})",
       .cli_example = "'job/*'",
       .cli_help = "Prints one line per key, for `waggle state import`.",
       .call = call_export,
       .touches = touches::named_keys},
      {.name = "import",
       .command = "state import",
       .summary = "Write exported keys, replacing their current values",
       .effect = Effect::kWrite,
       .parameters = {Parameter{"file", kString, "FILE",
                                "JSON lines to read; standard input by default"}
                          .cli_only(),
                      {"records", kWrites, "", "Records from an export"},
                      {"if_version", kFlag, "--if-version",
                       "Stop at a key that no longer has its exported version"},
                      token_parameter()},
       .example = R"({"records":[{"key":"plan","value":"north"}]})",
       .cli_help = "An invalid line stops the import before any key is written, except for the "
                   "large\nvalues before it, which are committed as they are read.",
       .call = call_import,
       .touches = touches::records,
       .only_commits = true},
  };
}

}  // namespace waggle::cli
