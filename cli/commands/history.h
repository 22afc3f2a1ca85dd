#pragma once

// The commands that read or rewrite history. All return the exit code.

#include "cli/commands/operation_command.h"

namespace waggle::cli {

int run_log(const Invocation& call);
int print_diff(const Invocation& call);
int print_revert(const Invocation& call);
int run_export(const Invocation& call);                                // state_transfer.cc
int run_import(const Invocation& call);                                // state_transfer.cc
int tail_every_change(const CommandLine& line, const Config& config);  // tail_log.cc

}  // namespace waggle::cli
