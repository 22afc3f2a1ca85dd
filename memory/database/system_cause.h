#pragma once

// Recognizes store failures that the environment caused. They must not be reported as damage: an
// operator would replace a healthy store with an older backup.

#include <optional>
#include <string_view>

#include "base/status.h"

namespace waggle {

struct SystemCause {
  int error;  // errno
  Code code;
  std::string_view remedy;
};

// Searches the text, because RocksDB drops the errno and wraps some I/O errors as Corruption.
[[nodiscard]] std::optional<SystemCause> find_system_cause(std::string_view message);

}  // namespace waggle
