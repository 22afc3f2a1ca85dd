#pragma once

// The keys that have rules of their own: claims, proposals and votes, tasks. No round is held about
// them, nothing merges, expires or makes them ephemeral.

#include <string_view>

#include "consensus/claim_record.h"
#include "consensus/proposal.h"
#include "consensus/task_queue.h"
#include "presence/keys.h"
#include "protocol/mail_keys.h"

namespace waggle {

[[nodiscard]] inline bool is_own_key(std::string_view key) {
  if (!key.starts_with('~')) return false;
  return is_claim_key(key) || is_decision_key(key) || is_task_key(key) ||
         presence::is_entity_key(key) || is_mail_or_profile_key(key);
}

}  // namespace waggle
