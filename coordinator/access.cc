// Who may do what: the rights of a session, and what is refused by them (protocol/access.h).

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "consensus/own_keys.h"
#include "coordinator/coordinator.h"

namespace waggle {
namespace {

constexpr std::size_t kProposalsLookedAt = limits::kProposals + limits::kProposalsKept;

// What a write of that key is.
Act act_of_write(std::string_view key) {
  if (key.starts_with(kProposalKeys)) return Act::kPropose;
  if (key.starts_with(kVoteKeys)) return Act::kVote;
  return Act::kWrite;
}

AgentId principal_of(const IdentityPtr& who, const AgentId& called) {
  if (who != nullptr) return who->agent;
  return is_reserved_agent(called) ? AgentId(kClientPrefix) : called;
}

std::string refusal_text(const AgentId& agent, Act act, std::string_view what) {
  return fmt::format("'{}' may not {} {}: no rule of the coordinator's access file allows it",
                     agent.value(), to_text(act), what);
}

}  // namespace

// ---- rights ------------------------------------------------------------------------------------

RightsPtr Coordinator::rights_of(const IdentityPtr& who, const AgentId& called,
                                 const SwarmId& swarm) const {
  return access_ == nullptr ? Rights::all() : access_->of(principal_of(who, called), swarm);
}

RightsPtr Coordinator::rights_of(const Received& received, const Hello& hello) const {
  return received.inner ? Rights::all() : rights_of(received.who, hello.agent, hello.swarm);
}

RightsPtr Coordinator::open_to_all(const SwarmId& swarm) const {
  return access_ == nullptr ? Rights::all() : access_->of_all(swarm);
}

// Whose rights changed joins again: what a session may read decides what it was sent so far.
void Coordinator::on_access_changed(const AccessChanged& changed) {
  count("access_rules_changed");
  access_ = changed.rules;
  std::set<SwarmId> opened_otherwise;
  for (auto& [id, swarm] : swarms_) {
    const RightsPtr before = std::exchange(swarm->open_to_all, open_to_all(id));
    if (*before == *swarm->open_to_all) continue;
    opened_otherwise.insert(id);
    // An ephemeral key goes to everybody, so from now on some can't be.
    for (const Change& change : swarm->ephemeral.list({}, {}, std::nullopt, SIZE_MAX))
      if (!all_may_read(*swarm, change.key))
        swarm->ephemeral.erase(change.key, change.record->writer, now_.wall_millis);
  }
  std::vector<SessionId> ended;
  for (const auto& [id, session] : sessions_.all())
    if (!session.inner &&
        (opened_otherwise.contains(session.swarm) ||
         *rights_of(session.who, session.agent, session.swarm) != *session.rights))
      ended.push_back(id);
  for (const SessionId id : ended) {
    send(sessions_.all().at(id).peer, make_message(NoSession{id}));
    results_.erase(id);
    sessions_.close(id);
  }
}

bool Coordinator::all_may_read(const Swarm& swarm, const Key& key) const {
  return swarm.open_to_all->allows(Act::kRead, key.value());
}

bool Coordinator::may_read(const Swarm& swarm, const Rights& rights, const Key& key,
                           const Record* record) {
  if (rights.everything(Act::kRead)) return true;
  if (!rights.allows(Act::kRead, key.value())) return false;
  if (record == nullptr || !record->live() || !key.value().starts_with(kProposalKeys)) return true;
  auto known = swarm.would_write.find(key);
  if (known == swarm.would_write.end() || known->second.first != record->version) {
    const std::optional<Register> document = register_of(record);
    const Result<Proposal> proposal = recover_proposal(key.value().substr(kProposalKeys.size()),
                                                       document ? document->bytes : std::string());
    if (!proposal) return false;  // Safety: nobody knows what it would write
    if (swarm.would_write.size() >= kProposalsLookedAt) swarm.would_write.clear();
    known =
        swarm.would_write.insert_or_assign(key, std::pair(record->version, keys_written(*proposal)))
            .first;
  }
  return std::ranges::all_of(known->second.second, [&](const Key& written) {
    return rights.allows(Act::kRead, written.value());
  });
}

// How many went.
std::uint64_t Coordinator::keep_readable(const Swarm& swarm, const Rights& rights,
                                         std::vector<Change>& changes) {
  if (rights.everything(Act::kRead)) return 0;
  return std::erase_if(changes, [&](const Change& change) {
    return !may_read(swarm, rights, change.key, change.record.get());
  });
}

// Of what stands there now.
SwarmState::Shown Coordinator::shown_to(const Swarm& swarm, const Rights& rights) {
  if (rights.everything(Act::kRead)) return {};
  return [&swarm, &rights](const Key& key) {
    const bool proposal = key.value().starts_with(kProposalKeys);
    return may_read(swarm, rights, key, proposal ? swarm.state.find(key).get() : nullptr);
  };
}

std::optional<Key> Coordinator::first_unseen(const Rights& rights, const Proposal& proposal) {
  if (rights.everything(Act::kRead)) return std::nullopt;
  for (Key& key : keys_written(proposal))
    if (!rights.allows(Act::kRead, key.value())) return std::move(key);
  return std::nullopt;
}

std::optional<std::string> Coordinator::not_to_be_hidden(const Swarm& swarm,
                                                         const Proposal& proposal) {
  const std::optional<Key> hidden = first_unseen(*swarm.open_to_all, proposal);
  if (!hidden) return std::nullopt;
  // Who was away when the earlier one was deleted would hear of neither, and keep that.
  if (swarm.state.find(proposal_key(proposal.id)))
    return fmt::format(
        "there was a proposal '{}' not long ago, and not everybody may read '{}', which this one "
        "writes: choose another id",
        proposal.id, hidden->value());
  for (const auto& [agent, voter] : proposal.electorate) {
    const Session* const session = sessions_.holder(swarm.state.id(), agent);
    const RightsPtr rights =
        session != nullptr ? session->rights : rights_of(nullptr, agent, swarm.state.id());
    if (const std::optional<Key> unseen = first_unseen(*rights, proposal))
      return fmt::format(
          "'{}' would vote on it, and may not read '{}', which it writes: {} agents that may",
          agent.value(), unseen->value(),
          options_.policies.of(unseen->value()).vote_permille != 0
              ? "in the policy of that key name as `voters`"
              : "name an electorate or roles of");
  }
  return std::nullopt;
}

Hash128 Coordinator::public_digest(const Swarm& swarm) {
  return swarm.open_to_all->everything(Act::kRead) ? swarm.state.digest() : Hash128{};
}

void Coordinator::keep_to_itself(const Swarm& swarm, const Session& session, Outcome& outcome) {
  if (outcome.code == Code::kCommitted ||
      may_read(swarm, *session.rights, outcome.key, outcome.committed.get()))
    return;
  outcome.committed = nullptr;
  switch (outcome.reason) {
    case Reason::kNone:  // a conflict
    case Reason::kTypeMismatch:
    case Reason::kTooLarge:
    case Reason::kOverflow:
    case Reason::kNotEnough:
    case Reason::kOutOfRange:
    case Reason::kBaseLost:
      break;
    default:
      return;  // speaks of the write
  }
  outcome.text = fmt::format("'{}' takes no such write as it stands, and '{}' may not read it",
                             outcome.key.value(), principal_of(session.who, session.agent).value());
}

// ---- refusals ----------------------------------------------------------------------------------

void Coordinator::note_refusal(const SwarmId& swarm, const AgentId& agent, const IdentityPtr& who,
                               const char* what, std::string on, const std::string& why) {
  AccessNote note;
  note.wall_millis = now_.wall_millis;
  note.agent = agent.value();
  if (who != nullptr) note.key = who->key;
  note.swarm = swarm.value();
  note.what = what;
  note.on = std::move(on);
  note.why = why;
  actions_->deliver.emplace_back(std::move(note));
}

void Coordinator::note_refusal(const Session& session, Act act, std::string_view on,
                               const std::string& why) {
  count("access_denied");
  note_refusal(session.swarm, principal_of(session.who, session.agent), session.who,
               to_text(act).data(), std::string(on), why);
}

// Of who may write there, and how. What stands in the way for a time, as a claim does, is no matter
// of access; what the rules forbid was noted where they were asked.
void Coordinator::note_refusal(const Session& session, const Outcome& outcome) {
  switch (outcome.reason) {
    case Reason::kNotVoter:
    case Reason::kNeedsProposal:
    case Reason::kNotSigned:
    case Reason::kNotSealed:
      note_refusal(session, act_of_write(outcome.key.value()), outcome.key.value(), outcome.text);
      break;
    default:
      break;
  }
}

// What only some may, and did; `why` says what came of it.
void Coordinator::note_administered(const Session& session, const char* on, std::string why) {
  AccessNote note;
  note.wall_millis = now_.wall_millis;
  note.refused = false;
  note.agent = principal_of(session.who, session.agent).value();
  if (session.who != nullptr) note.key = session.who->key;
  note.swarm = session.swarm.value();
  note.what = to_text(Act::kAdminister);
  note.on = on;
  note.why = std::move(why);
  actions_->deliver.emplace_back(std::move(note));
}

std::optional<std::string> Coordinator::not_allowed(const Session& session, Act act,
                                                    std::string_view key) {
  if (session.rights->allows(act, key)) return std::nullopt;
  std::string text =
      refusal_text(principal_of(session.who, session.agent), act, fmt::format("'{}'", key));
  note_refusal(session, act, key, text);
  return text;
}

std::optional<std::string> Coordinator::not_readable(const Swarm& swarm, const Session& session,
                                                     const Key& key) {
  if (std::optional<std::string> text = not_allowed(session, Act::kRead, key.value())) return text;
  const SwarmState::Shown shown = shown_to(swarm, *session.rights);
  if (!shown || shown(key)) return std::nullopt;
  // Safety: that key is not named.
  std::string text =
      fmt::format("'{}' may not read '{}', which would write a key that it may not read",
                  principal_of(session.who, session.agent).value(), key.value());
  note_refusal(session, Act::kRead, key.value(), text);
  return text;
}

std::optional<std::string> Coordinator::not_allowed_all(const Session& session, Act act,
                                                        std::string_view pattern) {
  if (session.rights->covers(act, pattern)) return std::nullopt;
  std::string text = refusal_text(principal_of(session.who, session.agent), act,
                                  fmt::format("all keys that match '{}'", pattern));
  note_refusal(session, act, pattern, text);
  return text;
}

namespace {

// What the writer saw decides what becomes of it, or what becomes of it tells what stands there.
bool builds_on_the_view(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return builds_on_the_view(field->op->op);
  if (const auto* incr = std::get_if<IncrOp>(&op))
    return incr->type == ValueType::kBoundedCounter && incr->amount < 0;
  return is_edit(op) || std::holds_alternative<SetRemoveOp>(op) ||
         std::holds_alternative<ResetOp>(op) || std::holds_alternative<EscrowOp>(op);
}
bool builds_on_the_view(const Entry& entry) {
  return std::holds_alternative<ExpectUnchanged>(entry.expect) || builds_on_the_view(entry.op);
}

}  // namespace

std::optional<Outcome> Coordinator::not_allowed(const Swarm& swarm, const Session& session,
                                                const Mutation& mutation) {
  for (const Entry& entry : mutation.entries) {
    const Act act = std::holds_alternative<ClearOp>(entry.op) ? Act::kAdminister
                                                              : act_of_write(entry.key.value());
    std::optional<std::string> text = act == Act::kAdminister
                                          ? not_allowed_all(session, act, "*")
                                          : not_allowed(session, act, entry.key.value());
    if (text)
      return decision_refused(swarm, entry.key, Code::kDenied, Reason::kNotAllowed,
                              *std::move(text));
    // Its cursor is past what it was never shown, which would count as seen.
    if (!builds_on_the_view(entry) || session.rights->allows(Act::kRead, entry.key.value()))
      continue;
    const RecordPtr standing = swarm.state.find(entry.key);
    if (!standing || !standing->live()) continue;
    text = fmt::format(
        "'{}' is there, and '{}' may not read it, so it can't be written by what he "
        "sees of it",
        entry.key.value(), principal_of(session.who, session.agent).value());
    note_refusal(session, Act::kRead, entry.key.value(), *text);
    return decision_refused(swarm, entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
  }
  return std::nullopt;
}

// Each signature that came is looked at, wanted or not: what is kept with a record is right.
std::optional<Outcome> Coordinator::not_signed(const Swarm& swarm, const Session& session,
                                               const Mutation& mutation) {
  const Writer writer{session.agent, mutation.incarnation, mutation.seq};
  for (const Entry& entry : mutation.entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    const bool plain = put != nullptr && put->type == ValueType::kRegister;
    const auto refused = [&](std::string text) {
      return decision_refused(swarm, entry.key, Code::kDenied, Reason::kNotSigned, std::move(text));
    };
    if (entry.signature &&
        (!plain || session.who == nullptr ||
         !verifies(session.who->signing,
                   bytes_to_sign(swarm.state.id(), entry.key, writer,
                                 Register{put->content, put->bytes}, entry.metadata),
                   *entry.signature)))
      return refused(
          fmt::format("the signature of '{}' is not that of this write by the key of "
                      "'{}'; a coordinator without keys takes no signatures",
                      entry.key.value(), session.agent.value()));
    // Nothing is written there by what goes or stays; and proposals, votes, tasks have rules of
    // their own.
    const auto* settle = std::get_if<SettleOp>(&entry.op);
    const bool writes = !std::holds_alternative<DeleteOp>(entry.op) &&
                        !std::holds_alternative<ClearOp>(entry.op) &&
                        (settle == nullptr || settle->how != Settle::kDismiss);
    if (entry.signature || !writes || is_own_key(entry.key.value()) ||
        !options_.policies.of(entry.key.value()).signed_writes)
      continue;
    return refused(plain
                       ? fmt::format("'{}' takes signed writes only, by its policy: write it from "
                                     "an agent that has a key and signs; commands don't",
                                     entry.key.value())
                       : fmt::format("'{}' takes signed registers only, by its policy: expected a "
                                     "put",
                                     entry.key.value()));
  }
  return std::nullopt;
}

std::optional<std::string> Coordinator::not_sealed(const Key& key, ContentType content) const {
  if (content == ContentType::kSealed || is_own_key(key.value()) ||
      !options_.policies.of(key.value()).sealed)
    return std::nullopt;
  return fmt::format(
      "'{}' takes sealed values only, by its policy: put it with a group key that is for it "
      "(--group-key FILE, made by `waggle keys group`)",
      key.value());
}

std::optional<Outcome> Coordinator::not_sealed(const Swarm& swarm, const Mutation& mutation) {
  for (const Entry& entry : mutation.entries) {
    if (std::holds_alternative<DeleteOp>(entry.op) || std::holds_alternative<ClearOp>(entry.op))
      continue;
    ContentType content = ContentType::kText;  // whatever is no register is plain
    if (const auto* put = std::get_if<PutOp>(&entry.op); put && put->type == ValueType::kRegister)
      content = put->content;
    if (const auto* settle = std::get_if<SettleOp>(&entry.op)) {
      if (settle->how != Settle::kValue) continue;
      content = settle->value.content;
    }
    if (std::optional<std::string> text = not_sealed(entry.key, content)) {
      count("plain_writes_refused");
      return decision_refused(swarm, entry.key, Code::kDenied, Reason::kNotSealed,
                              *std::move(text));
    }
  }
  return std::nullopt;
}

// What a proposal or the end of a task writes is written by who puts it, plain and unsigned.
std::optional<Outcome> Coordinator::not_allowed(const Swarm& swarm, const Session& session,
                                                const Key& of,
                                                const std::vector<ProposedWrite>& writes) {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return decision_refused(swarm, of, code, reason, std::move(text));
  };
  for (const ProposedWrite& write : writes) {
    const std::string& key = write.key.value();
    if (std::optional<std::string> text = not_allowed(session, Act::kWrite, key))
      return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
    const Policy& policy = options_.policies.of(key);
    if (policy.signed_writes)
      return refused(Code::kDenied, Reason::kNotSigned,
                     fmt::format("'{}' takes signed writes only, by its policy, and nobody signs "
                                 "what proposals and tasks write: put it from an agent that has a "
                                 "key",
                                 key));
    if (std::optional<std::string> text = not_sealed(write.key, write.value.content))
      return refused(Code::kDenied, Reason::kNotSealed,
                     *std::move(text) + "; what proposals and tasks write is plain");
    if (!policy.of_durable_registers())
      return refused(Code::kRejected, Reason::kWrongClass,
                     fmt::format("'{}' is no durable register by its policy, and proposals and "
                                 "tasks write only those",
                                 key));
  }
  return std::nullopt;
}

}  // namespace waggle
