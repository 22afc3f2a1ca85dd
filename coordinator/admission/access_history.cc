#include "coordinator/admission/access_history.h"

#include <algorithm>
#include <utility>

#include "features/presence/limits.h"
#include "protocol/sessions/token_identity.h"

namespace waggle::coord {

void AccessHistory::advance() {
  latest_time_ = std::max(latest_time_, step_.wall_millis());
}

void AccessHistory::on_rules_replaced(AccessRulesPtr replaced) {
  advance();
  replaced_.push_front({std::move(replaced), latest_time_});
  if (replaced_.size() <= limits::kTrailRuleReloads) return;
  forgotten_until_ = replaced_.back().until;
  replaced_.pop_back();
}

void AccessHistory::on_identity_used(const Identity& who) {
  const CoordinatorOptions& options = step_.options();
  const auto& initial = who.key.starts_with(kTokenIdentityPrefix) ? options.tokens : options.keys;
  if (initial && initial->contains(who.key) && !first_uses_.contains(who.key)) return;
  advance();
  if (auto& first_use = first_uses_[who.key]; !first_use) first_use = latest_time_;
}

void AccessHistory::on_identity_ended(const Identity& who) {
  first_uses_[who.key].reset();
}

presence::PastAccess AccessHistory::of(const Session& session, const AgentId& principal) const {
  if (session.inner) return {};
  presence::PastAccess access{.known_since = forgotten_until_};
  if (session.who != nullptr)
    if (const auto used = first_uses_.find(session.who->key); used != first_uses_.end())
      access.known_since = std::max(access.known_since, used->second.value_or(latest_time_));
  std::uint64_t later_view = session.rights->view();
  for (const auto& [rules, until] : replaced_) {
    RightsPtr rights = rules != nullptr ? rules->of(principal, session.swarm) : Rights::all();
    if (std::exchange(later_view, rights->view()) != rights->view())
      access.earlier.push_back({std::move(rights), until});
  }
  return access;
}

}  // namespace waggle::coord
