#pragma once

// After a call with privacy settings fails, updates without them would publish what the owner meant
// to protect. The agent and the coordinator both block such updates.

#include <optional>
#include <string_view>

#include "features/presence/calls.h"

namespace waggle::presence {

// Also true for empty settings, with which an owner chooses to be public.
[[nodiscard]] inline bool gives_privacy(const SetCall& call) {
  return call.settings && call.settings->privacy;
}

// Drops the names that no entity can have. Empty if none is left.
[[nodiscard]] std::optional<BlockCall> with_valid_names(BlockCall block);
// What to block if the call fails. The call need not be valid.
[[nodiscard]] std::optional<BlockCall> block_on_failure(const Call& call);
[[nodiscard]] std::unexpected<Error> update_blocked(std::string_view space,
                                                    std::string_view entity);
// Adds a warning to the error of a call whose entities the coordinator has not blocked.
[[nodiscard]] Error with_unblocked_warning(Error error);

}  // namespace waggle::presence
