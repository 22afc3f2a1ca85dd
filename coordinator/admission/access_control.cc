#include "coordinator/admission/access_control.h"

#include <fmt/format.h>

#include "features/mail/mail.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

std::string refusal_text(const AgentId& agent, Act act, std::string_view what) {
  return fmt::format("'{}' may not {} {}: no rule of the coordinator's access file allows it",
                     agent.value(), to_text(act), what);
}

}  // namespace

Act act_of_write(std::string_view key) {
  if (key.starts_with(kProposalKeys)) return Act::kPropose;
  if (key.starts_with(kVoteKeys)) return Act::kVote;
  if (key.starts_with(kScheduleKeys)) return Act::kAdminister;
  return Act::kWrite;
}

AgentId principal_of(const IdentityPtr& who, const AgentId& claimed_id) {
  if (who != nullptr) return who->agent;
  AgentId owner = owner_name(claimed_id);
  return is_reserved_agent(owner) ? AgentId(kClientPrefix) : owner;
}

AgentId principal_of(const Session& session) {
  return principal_of(session.who, session.writer());
}

AgentId actor_of(const Session& session) {
  return actor_name(session.writer());
}

Writer writer_for(const Session& session, const Key& key, Incarnation incarnation, Seq seq) {
  if (key.value().starts_with(kVoteKeys)) return {actor_of(session), incarnation, seq};
  if (session.acts_for.empty()) return {session.agent, incarnation, seq};
  return {session.acts_for, tag_as_client(incarnation), seq};
}

bool acts_as_owner(const Session& session, const AgentId& owner) {
  return is_anonymous(owner) ? session.role == Role::kClient : same_owner(actor_of(session), owner);
}

bool overrides_owner(const Session& session, std::string_view pattern) {
  if (session.who == nullptr && is_anonymous(session.writer())) return true;
  return session.rights != Rights::all() && session.rights->covers(Act::kAdminister, pattern);
}

bool may_act_as(const Session& session, const AgentId& agent) {
  return session.who == nullptr || same_owner(actor_of(session), agent);
}

bool may_open_mailbox(const Session& session, const AgentId& agent) {
  return same_owner(actor_of(session), agent) ||
         (session.who == nullptr &&
          session.rights->covers(Act::kRead, message_key(agent, "*").value()));
}

RightsPtr AccessControl::rights_of(const IdentityPtr& who, const AgentId& claimed_id,
                                   const SwarmId& swarm) const {
  return rules_ == nullptr ? Rights::all() : rules_->of(principal_of(who, claimed_id), swarm);
}

RightsPtr AccessControl::rights_of(const Received& received, const AgentId& claimed_id,
                                   const SwarmId& swarm) const {
  return received.inner ? Rights::all() : rights_of(received.who, claimed_id, swarm);
}

RightsPtr AccessControl::public_rights(const SwarmId& swarm) const {
  return rules_ == nullptr ? Rights::all() : rules_->of_all(swarm);
}

Violation AccessControl::check(const Session& session, Act act, std::string_view key) {
  if (session.rights->allows(act, key)) return std::nullopt;
  std::string text = refusal_text(principal_of(session), act, fmt::format("'{}'", key));
  audit_denial(session, act, key, text);
  return text;
}

Violation AccessControl::check_pattern(const Session& session, Act act, std::string_view pattern) {
  if (session.rights->covers(act, pattern)) return std::nullopt;
  std::string text =
      refusal_text(principal_of(session), act, fmt::format("all keys that match '{}'", pattern));
  audit_denial(session, act, pattern, text);
  return text;
}

void AccessControl::audit_denial(const SwarmId& swarm, const AgentId& agent, const IdentityPtr& who,
                                 const char* what, std::string on, const std::string& why) {
  AccessNote note;
  note.wall_millis = step_.wall_millis();
  note.agent = agent.value();
  if (who != nullptr) note.key = who->key;
  note.swarm = swarm.value();
  note.what = what;
  note.on = std::move(on);
  note.why = why;
  step_.deliver(std::move(note));
}

void AccessControl::audit_denial(const Session& session, Act act, std::string_view on,
                                 const std::string& why) {
  step_.count("access_denied");
  ++denials_;
  audit_denial(session.swarm, principal_of(session), session.who, to_text(act).data(),
               std::string(on), why);
}

// Logs policy violations only. check() has already logged denials by rule, and a temporary obstacle
// such as a claim is not an access matter.
void AccessControl::audit_denial(const Session& session, const Outcome& outcome) {
  switch (outcome.reason) {
    case Reason::kNotVoter:
    case Reason::kNeedsProposal:
    case Reason::kNotSigned:
    case Reason::kNotSealed:
      audit_denial(session, act_of_write(outcome.key.value()), outcome.key.value(), outcome.text);
      break;
    default:
      break;
  }
}

void AccessControl::audit_admin(const Session& session, const char* on, std::string why) {
  AccessNote note;
  note.wall_millis = step_.wall_millis();
  note.refused = false;
  note.agent = principal_of(session).value();
  if (session.who != nullptr) note.key = session.who->key;
  note.swarm = session.swarm.value();
  note.what = to_text(Act::kAdminister);
  note.on = on;
  note.why = std::move(why);
  step_.deliver(std::move(note));
}

}  // namespace waggle::coord
