#pragma once

// What an agent delivers, as the lines that `waggle agent run` prints. Each begins with "event";
// answers carry the caller's "id" behind it.

#include "ops/json.h"
#include "ops/operation.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/link.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/writes.h"
#include "protocol/event.h"

namespace waggle::cli {

// {"event":NAME} with "id" when the caller gave one.
[[nodiscard]] Json event_json(std::string_view name, const Json& id);
[[nodiscard]] Json error_json(const Json& id, const Error& error);
[[nodiscard]] Reply error_reply(const Error& error, const Json& id = {});
// Appends the report to `body`. The reply fails unless the round succeeded.
[[nodiscard]] Reply round_reply(Json body, const SyncReport& report);
[[nodiscard]] Json lagged_json(const Cursor& from, const Cursor& to);

[[nodiscard]] Json changed_json(const StateChanged& changed);
[[nodiscard]] Json link_json(const LinkChanged& link);
[[nodiscard]] Json caught_up_json(const Json& id, const CaughtUp& caught_up);
[[nodiscard]] Json settled_json(const Json& id, const WriteSettled& settled);
[[nodiscard]] Json ephemeral_settled_json(const Json& id, const EphemeralSettled& settled);
[[nodiscard]] Json ephemeral_json(const EphemeralChanged& changed);
[[nodiscard]] Json read_json(const Json& id, const Arguments& arguments, const ReadDone& done);
[[nodiscard]] Json offer_settled_json(const Json& id, const OfferSettled& settled);
[[nodiscard]] Json claim_json(const Json& id, const ClaimDone& done);
[[nodiscard]] Json claim_waits_json(const Json& id, const ClaimWaits& waits);
[[nodiscard]] Json claim_gained_json(const ClaimGained& gained);
[[nodiscard]] Json claim_lost_json(const ClaimLost& lost);
[[nodiscard]] Json overruled_json(const WriteOverruled& overruled);
[[nodiscard]] Json lost_json(const WritesLost& lost);
[[nodiscard]] Json status_json(const Json& id, const StatusDone& status);

}  // namespace waggle::cli
