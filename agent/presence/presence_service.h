#pragma once

// Connects an agent to its presence client, which is created by the first presence call.

#include <memory>

#include "agent/session_link.h"
#include "agent/step.h"

namespace waggle::agent_core {

[[nodiscard]] std::unique_ptr<Service> make_presence_service(Step& step, const SessionLink& link);

}  // namespace waggle::agent_core
