#pragma once

// Converts offers between the public API and the protocol.

#include <waggle/agent.h>

#include "protocol/calls/rounds.h"
#include "runtime/agent/state_responder.h"

namespace waggle {

[[nodiscard]] Result<OfferCommand> to_command(const StateOffer& offer);
[[nodiscard]] StateHandler to_handler(decltype(AgentEvents::on_state_request) callback);
[[nodiscard]] std::vector<RejectedOffer> to_rejected(const std::vector<UnusedOffer>& unused);
[[nodiscard]] std::optional<StateItem> to_preview(const Key& key, std::optional<Value> value);

}  // namespace waggle
