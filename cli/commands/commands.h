#pragma once

// One function for each command; each gives the program's exit code. REQUIRES: the settings were
// loaded, see run.cc.

#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "cli/args/options.h"
#include "cli/config/config.h"
#include "ops/client_executor.h"
#include "runtime/agent_runtime.h"
#include "runtime/request_client.h"

namespace waggle::cli {

// The whole program.
int run(int argc, char** argv);

int serve(const CommandLine& line, const Config& config);           // serve.cc
int agent_run(const CommandLine& line, const Config& config);       // agent_run.cc
int conflict_diff(const CommandLine& line, const Config& config);   // conflict.cc
int receipt(const CommandLine& line, const Config& config);         // receipt.cc
int what_if(const CommandLine& line, const Config& config);         // receipt.cc
int proposal_watch(const CommandLine& line, const Config& config);  // proposal.cc
int synchronise(const CommandLine& line, const Config& config, const SyncCommand& sync);  // sync.cc
int tail(const CommandLine& line, const Config& config);                                  // tail.cc
int reseal(const CommandLine& line, const Config& config);    // reseal.cc
int keys(const CommandLine& line, const Config& config);      // keys.cc
int audit(const CommandLine& line, const Config& config);     // audit.cc
int snapshot(const CommandLine& line, const Config& config);  // snapshot.cc
int doctor(const CommandLine& line, const Config& config);    // doctor.cc
int config_check(const CommandLine& line);                    // run.cc
int reference(const CommandLine& line);                       // reference.cc
int version(const CommandLine& line);                         // run.cc

// Of the commands that work on a store: --store, or as of `waggle serve`. Empty: it can't be told.
[[nodiscard]] std::string store_directory(const CommandLine& line, const Config& config);
inline constexpr std::string_view kNoStoreDirectory =
    "no default data directory, because HOME and XDG_DATA_HOME are unset; use --store DIR";

// An instance cannot have a `credential` ("key" or "token") of its own.
[[nodiscard]] Status check_not_instance(const AgentId& agent, std::string_view credential);

[[nodiscard]] ClientOptions client_options(const Config& config);
// Says hello to the configured coordinator, within the configured time.
[[nodiscard]] Result<std::unique_ptr<RequestClient>> dial(const Config& config);
// Of an agent at the configured coordinator, in the configured swarm.
[[nodiscard]] AgentRuntimeOptions agent_options(const Config& config);

}  // namespace waggle::cli
