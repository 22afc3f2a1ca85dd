#pragma once

// Turns a parsed command line into an operation's request, by translating the shorthands that only
// the command line has (--file, --list, standard input).

#include <expected>

#include "cli/args/options.h"
#include "client/value_stream.h"

namespace waggle::cli {

// On failure, prints the error and returns the exit code. `line.operation` must be set.
// With `large`, a put may have a large value, which is left there for upload_value().
[[nodiscard]] std::expected<Request, int> request_from(const CommandLine& line,
                                                       std::optional<ValueSource>* large = nullptr);

}  // namespace waggle::cli
