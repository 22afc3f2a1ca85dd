#pragma once

#include <memory>
#include <string>

#include "runtime/message_port.h"

namespace waggle::cli::http {

// Makes a client write under an id derived from `name` (32 hex digits) instead of a random one.
// The coordinator stores each writer's outcomes with its commits, so a second client with the same
// name gets those outcomes back and applies nothing, even after a crash.
[[nodiscard]] std::unique_ptr<MessagePort> with_stable_writer(std::unique_ptr<MessagePort> port,
                                                              const std::string& name);

}  // namespace waggle::cli::http
