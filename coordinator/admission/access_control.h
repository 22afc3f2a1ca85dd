#pragma once

// Applies the access rules to sessions and writes the audit log.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "coordinator/admission/access_history.h"
#include "coordinator/state/step_context.h"
#include "protocol/messages/session.h"

namespace waggle::coord {

// Why a request is refused, in words for the user. Empty if the check passed.
using Violation = std::optional<std::string>;

// The permission that a write to this key needs.
[[nodiscard]] Act act_of_write(std::string_view key);
// The name that the rules see: the owner of the key, or else the id that the peer gave.
[[nodiscard]] AgentId principal_of(const IdentityPtr& who, const AgentId& claimed_id);
[[nodiscard]] AgentId principal_of(const Session& session);
// The name under which the session's tasks and proposals appear.
[[nodiscard]] AgentId actor_of(const Session& session);
// The writer that a write to this key is signed and stored with. A client's vote is its agent's
// own, because anyone must be able to verify it from the voter's name.
[[nodiscard]] Writer writer_for(const Session& session, const Key& key, Incarnation incarnation,
                                Seq seq);
// True for the owner's sessions of any kind. What an anonymous client made belongs to all clients.
[[nodiscard]] bool acts_as_owner(const Session& session, const AgentId& owner);
// Whether the session may end another agent's task or claim. An anonymous client may, since it
// could take any name. Otherwise a rule must grant `administer`; the absence of rules does not.
[[nodiscard]] bool overrides_owner(const Session& session, std::string_view pattern);
// Without a key, anyone can take any name.
[[nodiscard]] bool may_act_as(const Session& session, const AgentId& agent);
// An agent needs no rule for its own mailbox. With a key, no rule opens that of another.
[[nodiscard]] bool may_open_mailbox(const Session& session, const AgentId& agent);

class AccessControl {
 public:
  explicit AccessControl(StepContext& step) : step_(step), rules_(step.options().access) {}

  void set_rules(AccessRulesPtr rules) {
    history_.on_rules_replaced(std::exchange(rules_, std::move(rules)));
  }
  [[nodiscard]] AccessHistory& history() { return history_; }
  [[nodiscard]] const AccessRulesPtr& rules() const { return rules_; }
  [[nodiscard]] bool has_rules() const { return rules_ != nullptr; }
  [[nodiscard]] RightsPtr rights_of(const IdentityPtr& who, const AgentId& claimed_id,
                                    const SwarmId& swarm) const;
  [[nodiscard]] RightsPtr rights_of(const Received& received, const AgentId& claimed_id,
                                    const SwarmId& swarm) const;
  // The rights that every agent has.
  [[nodiscard]] RightsPtr public_rights(const SwarmId& swarm) const;

  // These check one key, or all keys that match a pattern, and log a denial.
  [[nodiscard]] Violation check(const Session& session, Act act, std::string_view key);
  [[nodiscard]] Violation check_pattern(const Session& session, Act act, std::string_view pattern);

  void audit_denial(const SwarmId& swarm, const AgentId& agent, const IdentityPtr& who,
                    const char* what, std::string on, const std::string& why);
  void audit_denial(const Session& session, Act act, std::string_view on, const std::string& why);
  void audit_denial(const Session& session, const Outcome& outcome);
  void audit_admin(const Session& session, const char* on, std::string why);
  // How many requests of sessions have been denied.
  [[nodiscard]] std::uint64_t denials() const { return denials_; }

 private:
  StepContext& step_;
  AccessRulesPtr rules_;  // null allows everything
  AccessHistory history_{step_};
  std::uint64_t denials_ = 0;
};

}  // namespace waggle::coord
