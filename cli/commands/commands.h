#pragma once

// One function for each command; each gives the program's exit code. REQUIRES: the settings were
// loaded, see run.cc.

#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "cli/args/options.h"
#include "cli/config/config.h"
#include "client/request_client.h"
#include "memory/snapshot/snapshot_format.h"
#include "ops/executor/client_executor.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle {
struct SyncCommand;
}  // namespace waggle

namespace waggle::cli {

// The whole program.
int run(int argc, char** argv);
// The settings from flags, environment, acting worktree and file. Fails with a usage error.
[[nodiscard]] Result<Config> command_config(const CommandLine& line);

CommandFunction run_operation;                           // operation_command.cc
CommandFunction serve;                                   // serve.cc
CommandFunction relay_serve;                             // relay.cc
CommandFunction agent_run;                               // agent_run.cc
CommandFunction mcp_serve;                               // mcp.cc
CommandFunction claim_run, task_run;                     // claim.cc
CommandFunction task_step;                               // task_step.cc
CommandFunction install_guard;                           // guard_install.cc
CommandFunction check_guard;                             // guard_check.cc
CommandFunction guard_status;                            // guard_status.cc
CommandFunction conflict_diff;                           // conflict.cc
CommandFunction receipt_show, receipt_verify, what_if;   // receipt.cc
CommandFunction proposal_watch;                          // proposal.cc
CommandFunction tail;                                    // tail.cc
CommandFunction tail_every_change;                       // tail_log.cc
CommandFunction reseal;                                  // reseal.cc
CommandFunction keys_new, keys_group, keys_show;         // keys.cc
CommandFunction keys_authorize, keys_revoke, keys_list;  // keys.cc
CommandFunction token_new, token_list, token_revoke;     // token.cc
CommandFunction audit;                                   // audit.cc
CommandFunction snapshot_save, snapshot_verify, snapshot_info, snapshot_restore;  // snapshot.cc
CommandFunction doctor;                                                           // doctor.cc
CommandFunction reference;                                                        // reference.cc
CommandFunction config_check, config_default, version;                            // run.cc

int synchronise(const CommandLine& line, const Config& config, const SyncCommand& sync);  // sync.cc

// Reads and checks what `serve` does before it starts, and returns the exit code.
[[nodiscard]] int check_serve_settings(const CommandLine& line, const Config& config);

// Of the commands that work on a store: --store, or as of `waggle serve`. Empty: it can't be told.
[[nodiscard]] std::string store_directory(const CommandLine& line, const Config& config);
inline constexpr std::string_view kNoStoreDirectory =
    "no default data directory, because HOME and XDG_DATA_HOME are unset; use --store DIR";

// The number of rows in each column family of a store or snapshot.
[[nodiscard]] Json families_json(const std::vector<FamilyRows>& families);
[[nodiscard]] std::string family_table(const std::vector<FamilyRows>& families);

// An instance cannot have a `credential` ("key" or "token") of its own.
[[nodiscard]] Status check_not_instance(const AgentId& agent, std::string_view credential);

[[nodiscard]] ClientOptions client_options(const Config& config);
// Says hello to the configured coordinator, within the configured time.
[[nodiscard]] Result<std::unique_ptr<RequestClient>> dial(const Config& config);
// True if a later try may succeed.
[[nodiscard]] inline bool is_transient(Code code) {
  return code == Code::kTimeout || code == Code::kUnavailable || code == Code::kOverloaded ||
         code == Code::kUnknown;
}
// Of an agent at the configured coordinator, in the configured swarm.
[[nodiscard]] AgentRuntimeOptions agent_options(const Config& config);

}  // namespace waggle::cli
