#pragma once
// `waggle guard`: keeps commits and edits away from the files that other agents have claimed.

#include "cli/args/options.h"
#include "cli/config/config.h"

namespace waggle::cli {

// Both return the program's exit code.
int install_guard(const CommandLine& line, const Config& config);  // guard_install.cc
int check_guard(const CommandLine& line, const Config& config);    // guard_check.cc

}  // namespace waggle::cli
