#pragma once

// Runs a row of the operation table as a command. By default the reply is printed as JSON, or as
// plain fields and tables. The functions below replace that for some rows.

#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "ops/executor/client_executor.h"

namespace waggle::cli {

// A validated command with its connection to the coordinator.
struct Invocation {
  const CommandLine& line;
  const Request& request;
  const Arguments& arguments;  // those of the request
  ClientExecutor& executor;
  RequestClient& client;
  const ClientOptions& options;

  // Executes the request with this Request::take_records.
  [[nodiscard]] Result<Reply> read(decltype(Request::take_records) take) const;
};

// The functions that return an int return the exit code.
int print_reply(const Result<Reply>& reply, bool json);

// The objects of a list in a reply. Empty if the reply has no such member.
[[nodiscard]] std::vector<Arguments> items_of(const Arguments& reply, std::string_view name);
// As holder_word(), from what add_holder() put in a reply.
[[nodiscard]] std::string holder_cell(const Arguments& held);
// As preview(), from what add_value() put in a reply for a register.
[[nodiscard]] std::string register_cell(const Json& fields, std::size_t bytes_max);
// Prints a table, or says `if_empty` if it has only its heading.
int print_table(const TableRows& rows, std::string_view if_empty);
// Prints the "waiters" of a claim listing, if it has any.
int print_claim_waiters(const Arguments& reply);

// Text output of a successful reply.
int print_compaction(const Invocation& call, const Arguments& reply);
int print_agents(const Invocation& call, const Arguments& reply);
int print_task_workers(const Invocation& call, const Arguments& reply);
int print_task_groups(const Invocation& call, const Arguments& reply);
int print_changed_tasks(const Invocation& call, const Arguments& reply);
int print_proposals(const Invocation& call, const Arguments& reply);
int print_proposal(const Invocation& call, const Arguments& reply);
int print_schedules(const Invocation& call, const Arguments& reply);
int print_schedule_run(const Invocation& call, const Arguments& reply);
int print_agent_health(const Invocation& call, const Arguments& reply);
int print_messages(const Invocation& call, const Arguments& reply);
int print_claims(const Invocation& call, const Arguments& reply);
int print_task(const Invocation& call, const Arguments& reply);
int print_task_tree(const Invocation& call, const Arguments& reply);
int print_conflicts(const Invocation& call, const Arguments& reply);
int print_conflict(const Invocation& call, const Arguments& reply);
int print_entities(const Invocation& call, const Arguments& reply);
int print_trail(const Invocation& call, const Arguments& reply);
int print_tree_names(const Invocation& call, const Arguments& reply);
int print_tree(const Invocation& call, const Arguments& reply);
int print_similar_nodes(const Invocation& call, const Arguments& reply);
int print_node(const Invocation& call, const Arguments& reply);
int print_node_edit(const Invocation& call, const Arguments& reply);

// Text output that executes the request itself, to handle a failed reply or to take its records.
int print_write(const Invocation& call);
int print_delete(const Invocation& call);
int print_status(const Invocation& call);
int print_tasks(const Invocation& call);
int print_keys(const Invocation& call);
int print_diff(const Invocation& call);
int print_revert(const Invocation& call);

// Commands with extra steps, such as a prompt.
int run_get(const Invocation& call);
int run_sequence_edit(const Invocation& call);
int run_clear(const Invocation& call);
int run_swarm_delete(const Invocation& call);
int run_delta(const Invocation& call);
int run_receipt_list(const Invocation& call);
int run_propose(const Invocation& call);
int run_task_wait(const Invocation& call);
int run_message_send(const Invocation& call);
int run_why(const Invocation& call);
int run_log(const Invocation& call);
int run_export(const Invocation& call);
int run_import(const Invocation& call);

// Commands that manage their own connection.
int run_claim(const CommandLine& line, const Config& config, const Request& request);
int run_vote(const CommandLine& line, const Config& config, const Request& request);
// Prints a report even if the coordinator cannot be reached.
int run_health(const CommandLine& line, const Config& config, const Request& request);
// `presence watch` and `realtime watch`: starts an observer and prints its events.
int run_watch_command(const CommandLine& line, const Config& config);

}  // namespace waggle::cli
