#pragma once

// A port within the server's process that follows its swarm. A LocalPort to a shard ends with the
// shard's term. This one then opens another, and its client says hello again as after a redirect.

#include <functional>
#include <memory>

#include "client/message_port.h"

namespace waggle {

// Must not block. It returns a closed port once the server has stopped for good.
using LocalConnect = std::function<Result<std::unique_ptr<LocalPort>>()>;

// Fails if the first call of `connect` does. Later failures are retried with each hello.
[[nodiscard]] Result<std::unique_ptr<MessagePort>> open_following_port(LocalConnect connect);

}  // namespace waggle
