#pragma once

// What an agent delivers, as the lines that `waggle agent run` prints. Each begins with "event";
// answers carry the caller's "id" behind it.

#include <set>

#include "base/json/json_document.h"
#include "ops/operation.h"
#include "protocol/calls/link.h"
#include "protocol/calls/writes.h"

namespace waggle {
struct SyncReport;
}  // namespace waggle

namespace waggle::cli {

// {"event":NAME} with "id" when the caller gave one.
[[nodiscard]] Json event_json(std::string_view name, const Json& id);

[[nodiscard]] Reply error_reply(const Error& error, const Json& id = {});
// Why a round failed, and what to do. Empty if it succeeded.
[[nodiscard]] std::string round_advice(const SyncReport& report);
// Appends the report to `body`. The reply fails unless the round succeeded.
[[nodiscard]] Reply round_reply(Json body, const SyncReport& report);
[[nodiscard]] Json lagged_json(const Cursor& from, const Cursor& to);
// The warning for an agent that leaves with offers for these keys.
[[nodiscard]] std::string unsettled_offers_text(const std::set<Key>& keys);
// The "source" of a change event.
[[nodiscard]] std::string_view source_word(ChangeSource source);

}  // namespace waggle::cli
