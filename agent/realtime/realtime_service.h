#pragma once

// Connects an agent to its real-time client, which is created by the first real-time call.

#include <memory>

#include "agent/session_link.h"
#include "agent/step.h"

namespace waggle::agent_core {

[[nodiscard]] std::unique_ptr<Service> make_realtime_service(Step& step, const SessionLink& link);

}  // namespace waggle::agent_core
