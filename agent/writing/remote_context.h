#pragma once

#include "agent/session_link.h"
#include "agent/writing/outbox.h"
#include "protocol/calls/writes.h"

namespace waggle::agent_core {

// Sets the context of a write from the bases that its application names, which may be older than
// this agent. Fails if a restore has undone a version that the write depends on.
[[nodiscard]] Status set_remote_context(const RemoteCall& call, const SessionLink& link,
                                        const Outbox& outbox, Mutation& mutation);

}  // namespace waggle::agent_core
