#pragma once

// Completes the coordinator's answers with the bytes of detached values. The core decides that an
// answer needs them, and the host reads them when it sends it.

#include <functional>
#include <string>

#include "protocol/message.h"
#include "protocol/storage/row.h"

namespace waggle {

// True if the message has stubs that its reader gets as whole values. Only the updates of a replica
// that `holds_stubs` keep them.
[[nodiscard]] bool needs_values(const Message& message, bool holds_stubs);

using ReadChunk = std::function<Result<std::string>(const ValuePlace&)>;

// The message with its values, or the answer to a ValueRequest. If a value cannot be read, the
// result says so instead.
[[nodiscard]] Message with_values(Message message, const SwarmId& swarm, const ReadChunk& read);

}  // namespace waggle
