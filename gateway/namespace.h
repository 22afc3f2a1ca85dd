#pragma once

// The gateway is built on the operation table, whose names are in waggle::cli.

namespace waggle::cli {}

namespace waggle::gateway {
using namespace cli;
}
