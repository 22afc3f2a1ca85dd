#include "cli/commands/operation_command.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "cli/args/operation_request.h"
#include "cli/commands/pending_privacy.h"
#include "cli/process/output.h"
#include "cli/process/value_files.h"
#include "features/presence/blocking.h"
#include "ops/input/json_typing.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/waits.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/sealed.h"

namespace waggle::cli {
namespace {

FenceToken token_in(const char* variable) {
  const char* text = std::getenv(variable);
  const auto number = parse_number<std::uint64_t>(text != nullptr ? text : "");
  return FenceToken(number && *number <= limits::kNumberMax ? *number : 0);
}

// Lets `waggle why` see which task or claim a nested `task wait` keeps from ending.
void name_enclosing_claim(Request& request) {
  auto* wait = request.command ? get_if<AwaitCommand>(&*request.command) : nullptr;
  if (wait != nullptr && wait->query.subject == AwaitSubject::kTasks)
    wait->query.enclosing = token_in("WAGGLE_FENCE_TOKEN");
}

std::string plain_cell(const Json* value) {
  if (value == nullptr || value->is_null()) return "-";
  return printable(value->text() != nullptr ? *value->text() : value->dump());
}

// One row per object, one column per member name.
std::string plain_table(const Json::Array& items) {
  std::vector<std::string> names;
  for (const Json& item : items)
    for (const auto& [name, value] : item.members())
      if (std::ranges::find(names, name) == names.end()) names.push_back(name);
  TableRows rows = {names};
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
  for (const auto& [name, value] : body.members()) {
    const Json::Array* items = value.array();
    const bool tabular =
        items != nullptr && !items->empty() &&
        std::ranges::all_of(*items, [](const Json& item) { return item.object() != nullptr; });
    text += tabular ? plain_table(*items) : fmt::format("{}: {}\n", name, plain_cell(&value));
  }
  return text;
}

// Prints one member of the reply, for use in scripts. Prints nothing if there is no such member.
int print_member(const Arguments& reply, std::string_view name) {
  const Json* member = reply.find(name);
  return member == nullptr || print_line(plain_cell(member)) ? kExitDone : kExitFailure;
}

int print_remark(const Invocation&, const Arguments& reply) {
  if (reply.has("text")) say(reply.text("text"));
  return kExitDone;
}

int print_fields(const Invocation&, const Arguments& reply) {
  return print(plain_fields(reply.json())) ? kExitDone : kExitFailure;
}

int run_sync(const CommandLine& line, const Config& config, const Request& request) {
  return synchronise(line, config, get_as<SyncCommand>(*request.command));
}

// How a command departs from the default. A row sets one field; earlier ones take over sooner.
struct CommandFunctions {
  int (*run_line)(const CommandLine&, const Config&) = nullptr;  // builds its own request
  int (*run_request)(const CommandLine&, const Config&, const Request&) = nullptr;  // and connects
  int (*run)(const Invocation&) = nullptr;
  // The rest apply only without --json.
  int (*run_text)(const Invocation&) = nullptr;
  int (*print)(const Invocation&, const Arguments& reply) = nullptr;
  std::optional<std::string_view> member{};  // the only one to print; empty prints nothing
};

CommandFunctions functions_of(const Operation& operation) {
  static const std::map<std::string_view, CommandFunctions> kFunctions = {
      {"get", {.run = run_get}},
      {"list", {.run_text = print_keys}},
      {"changes", {.run = run_delta}},
      {"delete", {.run_text = print_delete}},
      {"delete_prefix", {.member = "deleted"}},
      {"append", {.run = run_sequence_edit}},
      {"insert", {.run = run_sequence_edit}},
      {"erase", {.run = run_sequence_edit}},
      {"log", {.run = run_log}},
      {"diff", {.run_text = print_diff}},
      {"revert", {.run_text = print_revert}},
      {"restore", {.run_text = print_write}},
      {"purge", {.run_text = print_write}},
      {"export", {.run = run_export}},
      {"import", {.run = run_import}},
      {"sync", {.run_request = run_sync}},
      {"schedule_list", {.print = print_schedules}},
      {"schedule_add", {.print = print_remark}},
      {"schedule_remove", {.print = print_remark}},
      {"schedule_pause", {.member = ""}},
      {"schedule_resume", {.member = ""}},
      {"schedule_run", {.print = print_schedule_run}},
      {"claim_list", {.print = print_claims}},
      {"guard_check", {.run_line = check_guard}},
      {"task_add", {.member = "id"}},
      {"task_done", {.member = ""}},
      {"task_fail", {.member = ""}},
      {"task_retry", {.member = ""}},
      {"task_cancel", {.member = ""}},
      {"task_change", {.member = ""}},
      {"task_spawn", {.member = "id"}},
      {"task_charge", {.member = ""}},
      {"task_budget", {.print = print_remark}},
      {"task_set_step", {.member = ""}},
      {"task_tree", {.print = print_task_tree}},
      {"task_pause", {.print = print_remark}},
      {"task_resume", {.print = print_remark}},
      {"task_limit", {.print = print_remark}},
      {"task_workers", {.print = print_task_workers}},
      {"task_cancel_all", {.print = print_changed_tasks}},
      {"task_groups", {.print = print_task_groups}},
      {"task_wait", {.run = run_task_wait}},
      {"task_list", {.run_text = print_tasks}},
      {"task_retry_all", {.print = print_changed_tasks}},
      {"task_show", {.print = print_task}},
      {"message_send", {.run = run_message_send}},
      {"message_receive", {.print = print_messages}},
      {"message_ack", {.print = print_remark}},
      {"inbox", {.print = print_fields}},
      {"agent_describe", {.print = print_remark}},
      {"agent_forget", {.print = print_remark}},
      {"why", {.run = run_why}},
      {"agent_list", {.print = print_agents}},
      {"agent_page", {.print = print_agent_health}},
      {"propose", {.run = run_propose}},
      {"vote", {.run_request = run_vote}},
      {"cancel", {.member = ""}},
      {"proposal_list", {.print = print_proposals}},
      {"proposal_show", {.print = print_proposal}},
      {"presence_set", {.member = ""}},
      {"presence_remove", {.member = "removed"}},
      {"presence_near", {.print = print_entities}},
      {"presence_trail", {.print = print_trail}},
      {"presence_watch", {.run_line = run_watch_command}},
      {"realtime_watch", {.run_line = run_watch_command}},
      {"conflict_list", {.print = print_conflicts}},
      {"conflict_show", {.print = print_conflict}},
      {"conflict_resolve", {.member = "revision"}},
      {"receipt_list", {.run = run_receipt_list}},
      {"tree_list", {.print = print_tree_names}},
      {"tree_show", {.print = print_tree}},
      {"tree_similar", {.print = print_similar_nodes}},
      {"node_get", {.print = print_node}},
      {"node_create", {.print = print_node_edit}},
      {"node_update", {.print = print_node_edit}},
      {"node_move", {.print = print_node_edit}},
      {"node_metadata", {.print = print_node_edit}},
      {"node_delete", {.print = print_node_edit}},
      {"node_undelete", {.print = print_node_edit}},
      {"node_embed", {.print = print_node_edit}},
      {"coordinator_status", {.run_text = print_status}},
      {"health", {.run_request = run_health}},
      {"resend_lost", {.member = "text"}},
      {"compact", {.print = print_compaction}},
      {"clear", {.run = run_clear}},
      {"swarm_delete", {.run = run_swarm_delete}},
  };
  if (const auto row = kFunctions.find(operation.name); row != kFunctions.end()) return row->second;
  if (operation.call == nullptr) return {.run_text = print_write};
  return {.print = print_fields};
}

Result<Register> send_value(ClientExecutor& executor, const Key& key, ValueSource source) {
  ValueProgress progress("sending", source.size.value_or(0));
  std::uint64_t sent = 0;
  const auto next = [&] {
    progress.show(sent);
    Result<std::string> piece = source.next();
    if (piece) sent += piece->size();
    return piece;
  };
  ValueSource counted{source.content, next, nullptr, source.size};
  if (source.rewind)
    counted.rewind = [&] {
      sent = 0;
      return source.rewind();
    };
  return executor.client().store_value(key, counted, executor.options().timeout_millis);
}

// The type of what the call replaces at the key: "sealed" if it may not be read, and empty if the
// key is absent.
Result<std::string> read_replaced_type(ClientExecutor& executor, const std::string& key,
                                       const Arguments& arguments) {
  const Result<QueryResult> read = executor.query(GetQuery{{Key(key)}, {}});
  if (read)
    return replaced_type(record_json(read->changes.at(0), arguments.texts("field")), arguments);
  if (read.error().code == Code::kNotFound) return "";
  if (read.error().code == Code::kDenied) return "sealed";
  return std::unexpected(read.error());
}

// See ops/input/json_typing.h.
Status keep_json_type(ClientExecutor& executor, Request& call, std::optional<ValueSource>& large) {
  Arguments arguments = call.arguments;
  if (large) {
    if (!is_untyped_put(*call.operation, arguments) || large->content != ContentType::kText)
      return {};
    const auto type = read_replaced_type(executor, arguments.text("key"), arguments);
    if (type == "json") large->content = ContentType::kJson;
    return to_status(type);
  }
  for (const std::string& key : keys_to_type(*call.operation, arguments)) {
    const Result<std::string> type = read_replaced_type(executor, key, arguments);
    if (!type) return to_status(type);
    if (*type == "sealed") {
      const Json value = parse_json_document(arguments.text("value")).value_or(Json());
      if (value.object() != nullptr || value.array() != nullptr)
        return wrong(
            "the key cannot be read to see if it holds JSON; give --type json or --type text");
    }
    if (Status typed = *type == "json" ? store_as_json(key, arguments) : Status(); !typed)
      return typed;
  }
  if (arguments.json() == call.arguments.json()) return {};
  Result<Request> typed = make_request(*call.operation, arguments.json(), call.agent);
  if (!typed) return to_status(typed);
  call = *std::move(typed);
  return {};
}

int run_connected(const Invocation& call, const CommandFunctions& functions) {
  if (functions.run != nullptr) return functions.run(call);
  if (functions.run_text != nullptr && !call.line.json) return functions.run_text(call);
  Result<Reply> reply = call.executor.execute(call.request);
  if (call.line.json || !reply || !reply->ok()) return print_reply(reply, call.line.json);
  const Arguments body(std::move(reply->body));
  return functions.member ? print_member(body, *functions.member) : functions.print(call, body);
}

}  // namespace

Result<Reply> Invocation::read(decltype(Request::take_records) take) const {
  Request reading = request;
  reading.take_records = std::move(take);
  return executor.execute(reading);
}

int print_reply(const Result<Reply>& reply, bool json) {
  if (!reply) return fail(reply.error(), json);
  if (json) return print_json(reply->body) ? exit_code(reply->code) : kExitFailure;
  if (!reply->ok()) return fail({reply->code, reply->message}, false);
  return print(plain_fields(reply->body)) ? kExitDone : kExitFailure;
}

std::vector<Arguments> items_of(const Arguments& reply, std::string_view name) {
  const Json* list = reply.find(name);
  if (list == nullptr) return {};
  return {list->array()->begin(), list->array()->end()};
}

std::string holder_cell(const Arguments& held) {
  const AgentId holder(held.text("holder"));
  if (!held.has("label")) return writer_word(holder);  // only a client's claim has a label
  const std::string label = printable(held.text("label"), 64);
  return is_anonymous(holder) ? label : fmt::format("{} ({})", holder.value(), label);
}

std::string register_cell(const Json& fields, std::size_t bytes_max) {
  const Arguments shown(fields);
  Register value{ContentType::kText, shown.text("value")};
  if (const std::optional<Stub> stub = stub_in(fields)) {
    value = to_register(*stub);
  } else if (shown.has("group_key")) {
    SealedNote note{std::stoull(shown.text("group_key"), nullptr, 16)};
    for (const Unopened why : {Unopened::kForged, Unopened::kNotSealed})
      if (shown.text("why") == to_text(why)) note.why = why;
    value = unopened(note);
  } else if (shown.has("base64")) {
    if (shown.text("type") == to_text(ContentType::kBytes)) value.content = ContentType::kBytes;
    value.bytes = from_base64(shown.text("base64")).value_or("");
  } else if (shown.text("type") == to_text(ContentType::kJson)) {
    value.bytes = shown.find("value")->canonical();
  }
  return preview(Value(std::move(value)), bytes_max);
}

int print_table(const TableRows& rows, std::string_view if_empty) {
  if (rows.size() > 1) return print(table(rows)) ? kExitDone : kExitFailure;
  say(if_empty);
  return kExitDone;
}

int run_operation(const CommandLine& line, const Config& config) {
  if (const auto run_line = functions_of(*line.operation).run_line) return run_line(line, config);
  std::optional<ValueSource> large;
  auto request = request_from(line, &large);
  if (!request) return request.error();
  name_enclosing_claim(*request);
  // An option such as --purge selects another operation than the one on the line.
  const CommandFunctions functions = functions_of(*request->operation);
  if (functions.run_request != nullptr) return functions.run_request(line, config, *request);
  if (request->command && holds_alternative<ClaimCommand>(*request->command))
    return run_claim(line, config, *request);

  if (const Status allowed = begin_presence_call(*request, config); !allowed)
    return fail(allowed.error(), line.json);
  const auto client = dial(config);
  if (!client) {
    Error error = request->refusal.value_or(client.error());
    if (!request->on_failure.empty()) error = presence::with_unblocked_warning(std::move(error));
    return request->refusal ? fail_usage(error.text, line.json) : fail(error, line.json);
  }
  ClientOptions options = client_options(config);
  options.one_shot = true;
  ClientExecutor executor(**client, std::move(options));
  if (request->refusal) return fail_usage(executor.execute(*request).error().text, line.json);
  if (const Status typed = keep_json_type(executor, *request, large); !typed)
    return fail(typed.error(), line.json);
  const auto send = std::bind_front(send_value, std::ref(executor));
  if (const Status sent = large ? upload_value(*request, *std::move(large), send) : Status(); !sent)
    return fail(sent.error(), line.json);
  const Invocation call{line, *request, request->arguments, executor, **client, executor.options()};
  const int exit = run_connected(call, functions);
  if (exit == kExitDone) end_presence_call(*request, config);
  return exit;
}

}  // namespace waggle::cli
