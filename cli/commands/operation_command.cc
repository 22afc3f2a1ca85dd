#include "cli/commands/operation_command.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "cli/args/operation_request.h"
#include "cli/commands/guard.h"
#include "cli/commands/health.h"
#include "cli/commands/history.h"
#include "cli/commands/presence.h"
#include "cli/commands/tree.h"
#include "cli/commands/watch_command.h"
#include "cli/process/output.h"

namespace waggle::cli {
namespace {

std::string plain_cell(const Json* value) {
  if (value == nullptr || value->is_null()) return "-";
  return printable(value->text() != nullptr ? *value->text() : value->dump());
}

// One row per object, one column per member name.
std::string plain_table(const Json::Array& items) {
  std::vector<std::string> names;
  for (const Json& item : items)
    for (const auto& [name, value] : *item.object())
      if (std::ranges::find(names, name) == names.end()) names.push_back(name);
  std::vector<std::vector<std::string>> rows = {names};
  for (std::string& heading : rows.front())
    for (char& c : heading) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  for (const Json& item : items) {
    auto& row = rows.emplace_back();
    for (const std::string& name : names) row.push_back(plain_cell(item.find(name)));
  }
  return table(rows);
}

std::string plain_fields(const Json& body) {
  if (body.object() == nullptr) return plain_cell(&body) + '\n';
  std::string text;
  for (const auto& [name, value] : *body.object()) {
    const Json::Array* items = value.array();
    const bool tabular =
        items != nullptr && !items->empty() &&
        std::ranges::all_of(*items, [](const Json& item) { return item.object() != nullptr; });
    text += tabular ? plain_table(*items) : fmt::format("{}: {}\n", name, plain_cell(&value));
  }
  return text;
}

// Prints one member of the reply, for use in scripts. Prints nothing if there is no such member.
int print_member(const Invocation& call, std::string_view name) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || !reply->ok()) return print_reply(reply, false);
  const Json* member = reply->body.find(name);
  return member == nullptr || print_line(plain_cell(member)) ? kExitDone : kExitFailure;
}

int print_remark(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || !reply->ok()) return print_reply(reply, false);
  if (const Json* text = reply->body.find("text")) say(*text->text());
  return kExitDone;
}

int print_fields(const Invocation& call) {
  return print_reply(call.executor.execute(call.request), false);
}

int print_text(const Invocation& call) {
  static const std::map<std::string_view, int (*)(const Invocation&)> kPrinters = {
      {"get", print_key},
      {"list", print_keys},
      {"diff", print_diff},
      {"revert", print_revert},
      {"restore", print_write},
      {"purge", print_write},
      {"compact", print_compaction},
      {"coordinator_status", print_status},
      {"agent_list", print_agents},
      {"agent_page", print_agent_health},
      {"message_send", print_sent_message},
      {"message_receive", print_messages},
      {"message_ack", print_remark},
      {"agent_describe", print_remark},
      {"agent_forget", print_remark},
      {"inbox", print_fields},
      {"claim_list", print_claims},
      {"presence_near", print_entities},
      {"presence_trail", print_trail},
      {"task_list", print_tasks},
      {"task_show", print_task},
      {"proposal_list", print_proposals},
      {"proposal_show", print_proposal},
      {"conflict_list", print_conflicts},
      {"conflict_show", print_conflict},
      {"receipt_list", print_receipts},
      {"schedule_list", print_schedules},
  };
  static const std::map<std::string_view, std::string_view> kPrintedMember = {
      {"presence_set", ""},
      {"presence_remove", "removed"},
      {"task_add", "id"},
      {"task_done", ""},
      {"task_fail", ""},
      {"task_retry", ""},
      {"task_cancel", ""},
      {"cancel", ""},
      {"conflict_resolve", "revision"},
      {"delete_prefix", "deleted"},
  };
  const Operation& operation = *call.request.operation;
  if (operation.command.starts_with("tree ")) return print_tree_command(call);
  if (kPrinters.contains(operation.name)) return kPrinters.at(operation.name)(call);
  if (kPrintedMember.contains(operation.name))
    return print_member(call, kPrintedMember.at(operation.name));
  return operation.call == nullptr ? print_write(call) : print_fields(call);
}

}  // namespace

int print_reply(const Result<Reply>& reply, bool json) {
  if (!reply) return fail(reply.error(), json);
  if (json) return print_json(reply->body) ? exit_code(reply->code) : kExitFailure;
  if (!reply->ok()) return fail({reply->code, reply->message}, false);
  return print(plain_fields(reply->body)) ? kExitDone : kExitFailure;
}

int run_operation(const CommandLine& line, const Config& config) {
  if (line.operation->name == "presence_watch" || line.operation->name == "realtime_watch")
    return run_watch_command(line, config);
  if (line.operation->name == "guard_check") return check_guard(line, config);
  const auto request = request_from(line);
  if (!request) return request.error();
  const std::string_view name = request->operation->name;
  if (name == "health") return run_health(line, config, *request);
  if (name == "vote") return run_vote(line, config, *request);
  if (name == "sync") return synchronise(line, config, std::get<SyncCommand>(*request->command));
  if (request->command && std::holds_alternative<ClaimCommand>(*request->command))
    return run_claim(line, config, *request);

  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  ClientOptions options = client_options(config);
  options.one_shot = true;
  ClientExecutor executor(**client, std::move(options));
  const Invocation call{line, *request, request->arguments, executor, **client, executor.options()};
  if (name == "append" || name == "insert" || name == "erase") return run_sequence_edit(call);
  if (name == "log") return run_log(call);
  if (name == "export") return run_export(call);
  if (name == "import") return run_import(call);
  if (name == "clear") return run_clear(call);
  if (name == "swarm_delete") return run_swarm_delete(call);
  if (name == "changes") return run_delta(call);
  if (name == "task_wait") return run_task_wait(call);
  if (name == "propose") return run_propose(call);
  return line.json ? print_reply(executor.execute(*request), true) : print_text(call);
}

}  // namespace waggle::cli
