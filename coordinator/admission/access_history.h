#pragma once

// Remembers when readers gained access, so that trails hide what came before. Like trails, it is in
// memory and begins with the coordinator's start. Times are wall-clock milliseconds.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "coordinator/state/step_context.h"
#include "features/presence/past_access.h"

namespace waggle::coord {

class AccessHistory {
 public:
  explicit AccessHistory(const StepContext& step) : step_(step) {}

  // Must be called in each step that may record a position. Later changes then count as later, even
  // if the wall clock steps back.
  void advance();
  // Null rules allowed everything.
  void on_rules_replaced(AccessRulesPtr replaced);
  // A key or token that was authorized after the start counts from its first use.
  void on_identity_used(const Identity& who);
  void on_identity_ended(const Identity& who);

  [[nodiscard]] presence::PastAccess of(const Session& session, const AgentId& principal) const;

 private:
  struct ReplacedRules {
    AccessRulesPtr rules;
    std::int64_t until;
  };

  const StepContext& step_;
  std::int64_t latest_time_ = 0;
  std::deque<ReplacedRules> replaced_;  // newest first
  std::int64_t forgotten_until_ = 0;
  std::map<std::string, std::optional<std::int64_t>> first_uses_;  // by key; empty while revoked
};

}  // namespace waggle::coord
