#include "coordinator/admission/write_rules.h"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "coordinator/state/record_terms.h"
#include "crdt/reclaim.h"
#include "features/tasks/task.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/work_keys.h"
#include "protocol/messages/rounds.h"
#include "protocol/sessions/instance.h"
#include "protocol/writes/request_metadata.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

WriteRefusal inapplicable(Reason reason, std::string text) {
  return {Code::kConflict, reason, std::move(text)};
}

// True if the result of the operation depends on, or reveals, the current value.
bool depends_on_current_value(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return depends_on_current_value(field->op->op);
  if (const auto* incr = std::get_if<IncrOp>(&op))
    return incr->type == ValueType::kBoundedCounter && incr->amount < 0;
  return is_edit(op) || is_one_of<SetRemoveOp, ResetOp, EscrowOp, PatchOp>(op);
}

bool depends_on_current_value(const Entry& entry) {
  return std::holds_alternative<ExpectUnchanged>(entry.expect) ||
         depends_on_current_value(entry.op);
}

bool may_be_joined(const Offer& offer, const Policy& policy, const Record* current) {
  const bool typed =
      current != nullptr && current->live() && type_of(*current->value) != ValueType::kRegister;
  return typed || offer.hints.crdt || !policy.of_durable_registers() ||
         policy.uses(Strategy::kCrdt) || policy.uses(Strategy::kCustom);
}

}  // namespace

const AgentId* payer_of(const Session& session) {
  return session.sender.counted() ? &session.writer() : nullptr;
}

// The order of the checks decides which error a client sees.
std::optional<Outcome> WriteRules::check_submit(const Session& session,
                                                const Mutation& mutation) const {
  if (auto refusal = check_permissions(session, mutation)) return refusal;
  if (auto refusal = check_signatures(session, mutation)) return refusal;
  const Entry& first = mutation.entries.front();
  // A report has a token of its own, a charge always counts, and a lost write was accepted once.
  if (mutation.attempt && !mutation.was_lost() && !is_report_or_charge(task_write_of(first)) &&
      !may_write_for(mutation.attempt)) {
    step_.count("writes_fenced");
    return ledger_.refusal(
        first.key, Code::kDenied, Reason::kStaleToken,
        fmt::format("this write is part of an attempt at task '{}' (token {}) that has lost the "
                    "task or has been replaced",
                    printable(mutation.attempt.task), mutation.attempt.token.value()));
  }
  std::optional<WriteRefusal> refusal = check_entries(mutation);
  const bool fenced =
      refusal && (refusal->reason == Reason::kClaimed || refusal->reason == Reason::kNeedsProposal);
  // A writer that sends a token relies on its claim, so this error overrides those of other claims.
  // TaskWrites checks the token of a task report.
  const bool stale = (!refusal || fenced) && mutation.fence &&
                     claims_.of_token(mutation.fence) == nullptr && !is_task_key(first.key.value());
  if (stale)
    refusal = {Code::kDenied, Reason::kStaleToken,
               fmt::format("token {} is not held: it was never issued or its claim has ended; take "
                           "the claim again",
                           mutation.fence.value()),
               refusal ? refusal->key : mutation.entries.back().key};
  if (!refusal) return std::nullopt;
  if (stale || fenced) step_.count("writes_fenced");
  if (refusal->reason == Reason::kNotSealed) step_.count("plain_writes_refused");
  return refused_outcome(ledger_, *std::move(refusal));
}

SwarmMark WriteRules::swarm_mark() const {
  return waggle::swarm_mark(ledger_.id(), step_.epoch(ledger_.id()));
}

// After its report, a cancellation or its deadline, work may clean up until another attempt starts.
bool WriteRules::may_write_for(const TaskAttempt& attempt) const {
  const auto had_mark = [&](const EpochEnd& earlier) {
    return attempt.swarm == waggle::swarm_mark(ledger_.id(), earlier.epoch);
  };
  if (attempt.swarm && attempt.swarm != swarm_mark() &&
      std::ranges::none_of(ledger_.state().row().lineage, had_mark))
    return true;
  const Key key = task_key(attempt.task);
  if (const Claim* const claim = claims_.find(key.value())) return claim->token == attempt.token;
  const RecordPtr record = ledger_.find(key);
  const Register* const document = register_in(record.get());
  if (document == nullptr) return false;
  const Result<Task> task = recover_task(attempt.task, document->bytes);
  return task && is_last_attempt(*task, attempt.token) &&
         end_of_attempt(*task, attempt.token) != AttemptEnd::kLost;
}

std::optional<WriteRefusal> WriteRules::check_entries(const Mutation& mutation) const {
  for (const Entry& entry : mutation.entries) {
    const std::string& key = entry.key.value();
    if (std::holds_alternative<ClearOp>(entry.op))
      return gate_.check_clear(entry.metadata.contains(kForceMetadata) ? Origin::kForcedClear
                                                                       : Origin::kClear);
    if (is_claim_key(key))
      return WriteRefusal{
          Code::kRejected, Reason::kReserved,
          fmt::format("'{}': keys that begin with '{}' are reserved; use `waggle claim`", key,
                      kClaimKeys),
          entry.key};
    if (mutation.entries.size() > 1 && is_own_key(key))
      return WriteRefusal{Code::kRejected, Reason::kReserved,
                          fmt::format("'{}': an entity, message, proposal, vote or task cannot be "
                                      "part of a group of writes",
                                      key),
                          entry.key};
    if (auto refusal = gate_.check({Origin::kSubmit, mutation.fence}, Candidate::of(entry)))
      return refusal;
  }
  return std::nullopt;
}

// Attached writes count as unsealed, unsigned writes by the sender of the document.
std::optional<Outcome> WriteRules::authorize_attached(
    const Session& session, Origin origin, const Key& document,
    const std::vector<ProposedWrite>& writes) const {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(document, code, reason, std::move(text));
  };
  std::uint64_t new_keys = 0;
  for (const ProposedWrite& write : writes) {
    if (Violation text = access_.check(session, Act::kWrite, write.key.value()))
      return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
    // Claims and sizes depend on the state in which the writes take effect.
    Candidate change = Candidate::of(write.key, write.value);
    change.bytes = 0;
    if (auto refusal = gate_.check({origin}, change);
        refusal && refusal->reason != Reason::kClaimed)
      return refused(refusal->code, refusal->reason, std::move(refusal->text));
    if (is_new(write.key)) ++new_keys;
  }
  if (Violation text = check_quota(session, new_keys)) {
    step_.count("over_limit_keys");
    return refused(Code::kRejected, Reason::kTooMany, *std::move(text));
  }
  return std::nullopt;
}

std::expected<Permit, WriteRefusal> WriteRules::admit_attached(
    const Attempt& attempt, const std::vector<ProposedWrite>& writes) const {
  std::vector<Candidate> changes;
  changes.reserve(writes.size());
  for (const ProposedWrite& write : writes)
    changes.push_back(Candidate::of(write.key, write.value));
  std::expected<Permit, WriteRefusal> permit = gate_.admit(attempt, changes);
  if (!permit && permit.error().reason != Reason::kClaimed)
    return std::unexpected(inapplicable(permit.error().reason, permit.error().text));
  for (const ProposedWrite& write : writes) {
    if (!permit) break;
    if (std::optional<WriteRefusal> refusal = check_precondition(write)) {
      refusal->key = write.key;
      permit = std::unexpected(*std::move(refusal));
    }
  }
  if (permit) return permit;
  const WriteRefusal& refusal = permit.error();
  // The reader of this message may not be allowed to read the key.
  if (filter_.is_public(refusal.key))
    return std::unexpected(inapplicable(refusal.reason, refusal.text));
  return std::unexpected(inapplicable(
      Reason::kNone,
      fmt::format("the write cannot be applied to the current value of the private key '{}'",
                  refusal.key.value())));
}

const JsonSchema* WriteRules::schema_of(const Answer& answer) const {
  const Policy& policy = step_.policy(answer.key.value());
  const bool checked = answer.kind == AnswerKind::kOffer && policy.schema &&
                       !may_be_joined(answer.offer, policy, ledger_.find(answer.key).get());
  return checked ? &*policy.schema : nullptr;
}

std::optional<WriteRefusal> WriteRules::check_offer(const Session& session, const Answer& answer,
                                                    std::uint64_t& new_keys) const {
  const std::string& key = answer.key.value();
  const Register& value = answer.offer.value;
  const auto refused = [&](Reason reason, std::string text) {
    return WriteRefusal{Code::kRejected, reason, std::move(text)};
  };
  if (const Status shape = check_key(key); !shape)
    return refused(Reason::kInvalid, shape.error().text);
  // The value's type is known only once the offers are merged. The offer for a claimed key stays
  // with its agent until a later round.
  Candidate change = Candidate::of(answer.key, value);
  change.type.reset();
  // An offer that is joined with others is only a part of the value, so it cannot be validated.
  if (const Policy& policy = step_.policy(key);
      policy.validates() && may_be_joined(answer.offer, policy, ledger_.find(answer.key).get()))
    change.value = nullptr;
  std::optional<WriteRefusal> refusal = gate_.check({Origin::kRound}, change);
  if (refusal && refusal->reason == Reason::kClaimed) refusal.reset();
  if (refusal && refusal->code == Code::kRejected) return refusal;
  // Answers carry the coordinator's timestamps, which run ahead if its wall clock was set back.
  const Hlc newest = std::max(answer.offer.hlc, answer.offer.stamp());
  if (newest.millis() > step_.clock().last().millis() &&
      HlcClock::too_far_ahead(newest, step_.wall_millis()))
    return refused(Reason::kClockAhead,
                   "the offer's timestamp is in the future; check the agent's clock");
  if (const Status valid = check_clock(answer.offer.hints.clock); !valid)
    return refused(Reason::kInvalid, valid.error().text);
  if (const Status shape = check_register(value.content, value.bytes); !shape)
    return refused(Reason::kInvalid, shape.error().text);
  for (const Act act : {Act::kRead, Act::kOffer})
    if (Violation text = access_.check(session, act, key))
      return WriteRefusal{Code::kDenied, Reason::kNotAllowed, *std::move(text)};
  if (refusal) {
    access_.audit_denial(session, Act::kOffer, key, refusal->text);
    return refusal;
  }
  if (step_.options().limits.keys == 0 || !is_new(answer.key)) return std::nullopt;
  if (Violation text = check_quota(session, ++new_keys))
    return refused(Reason::kTooMany, *std::move(text));
  return std::nullopt;
}

std::optional<WriteRefusal> WriteRules::check_ephemeral(const Session& session,
                                                        const EphemeralEntry& entry,
                                                        const Record* current) const {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return WriteRefusal{code, reason, std::move(text)};
  };
  // Ephemeral writes carry no fencing token, so only the holder may write under a claim.
  Attempt attempt{Origin::kEphemeral};
  if (const Claim* claim = claims_.over(entry.key.value());
      claim != nullptr && claim->holder == Claimant{session.holder_id(), session.process})
    attempt.fence = claim->token;
  Candidate change =
      entry.value ? Candidate::of(entry.key, *entry.value) : Candidate::deletion(entry.key);
  if (entry.value) change.metadata = &entry.metadata;
  change.ephemeral = current;
  std::optional<WriteRefusal> refusal = gate_.check(attempt, change);
  if (refusal && refusal->reason == Reason::kReserved) return refusal;
  if (Violation text = access_.check(session, Act::kWrite, entry.key.value()))
    return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (!filter_.is_public(entry.key))
    return refused(Code::kDenied, Reason::kNotAllowed,
                   fmt::format("'{}' cannot be ephemeral: ephemeral keys are sent to all agents, "
                               "but the access file restricts who may read it",
                               entry.key.value()));
  if (refusal && refusal->reason == Reason::kClaimed) return refusal;
  const Policy& policy = step_.policy(entry.key.value());
  if (!policy.ephemeral)
    return refused(Code::kRejected, Reason::kWrongClass,
                   fmt::format("'{}' is durable by its policy; write it without `ephemeral`, or "
                               "add a policy with `class = \"ephemeral\"`",
                               entry.key.value()));
  if (!is_new(entry.key))
    return refused(Code::kRejected, Reason::kWrongClass,
                   fmt::format("'{}' still has a durable value from an earlier policy; delete it "
                               "without `ephemeral` first",
                               entry.key.value()));
  if (refusal && refusal->code == Code::kDenied)
    access_.audit_denial(session, Act::kWrite, entry.key.value(), refusal->text);
  if (refusal || !entry.value) return refusal;
  if (const Status shape = check_register(entry.value->content, entry.value->bytes); !shape)
    return refused(Code::kRejected, Reason::kInvalid, shape.error().text);
  const bool owned = session.role == Role::kMember;
  if (!owned && !effective_ttl(policy, entry.metadata))
    return refused(
        Code::kRejected, Reason::kInvalid,
        fmt::format("an ephemeral key would disappear when this command exits; use --ttl, set "
                    "`time_to_live` in the policy for '{}', or write it from a running agent",
                    policy.prefix));
  if (entry.value->bytes.size() > limits::kEphemeralValueBytes)
    return refused(Code::kRejected, Reason::kTooLarge,
                   fmt::format("the value has {} bytes; the limit for ephemeral values is {}",
                               entry.value->bytes.size(), limits::kEphemeralValueBytes));
  return std::nullopt;
}

Violation WriteRules::check_quota(const Session& session, std::uint64_t new_keys) const {
  const AgentId* const payer = payer_of(session);
  return payer != nullptr ? gate_.check_quota(*payer, new_keys) : std::nullopt;
}

bool WriteRules::is_new(const Key& key) const {
  const RecordPtr current = ledger_.find(key);
  return !current || !current->live();
}

std::optional<Outcome> WriteRules::check_permissions(const Session& session,
                                                     const Mutation& mutation) const {
  for (const Entry& entry : mutation.entries) {
    if (has_trait(entry.key.value(), &Keyspace::checks_access)) continue;
    const Act act = std::holds_alternative<ClearOp>(entry.op) ? Act::kAdminister
                                                              : act_of_write(entry.key.value());
    // An instance casts the vote of its agent.
    const bool as_agent =
        act == Act::kVote &&
        session.rights->allows(act, owner_of_instance(AgentId(entry.key.value())).value());
    Violation text;
    if (act == Act::kAdminister) {
      text = access_.check_pattern(session, act, "*");
    } else if (!as_agent) {
      text = access_.check(session, act, entry.key.value());
    }
    // The owner relies on its reserve while it is offline, so permission to write is not enough.
    if (!text && reclaims_reserve(entry.op))
      text = access_.check(session, Act::kAdminister, entry.key.value());
    if (text)
      return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
    // The writer's cursor covers records that it was never shown; they must not count as seen.
    if (!depends_on_current_value(entry) || session.rights->allows(Act::kRead, entry.key.value()))
      continue;
    const RecordPtr current = ledger_.find(entry.key);
    if (!current || !current->live()) continue;
    text =
        fmt::format("this operation depends on the current value of '{}', which '{}' may not read",
                    entry.key.value(), principal_of(session).value());
    access_.audit_denial(session, Act::kRead, entry.key.value(), *text);
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
  }
  return std::nullopt;
}

// Verifies every signature, required or not, because it is stored with the record.
std::optional<Outcome> WriteRules::check_signatures(const Session& session,
                                                    const Mutation& mutation) const {
  for (const Entry& entry : mutation.entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    const bool plain = put != nullptr && put->type == ValueType::kRegister;
    if (entry.signature &&
        (!plain || session.who == nullptr ||
         !verifies(session.who->signing,
                   bytes_to_sign(ledger_.id(), entry.key,
                                 writer_for(session, entry.key, mutation.incarnation, mutation.seq),
                                 Register{put->content, put->bytes}, entry.metadata),
                   *entry.signature)))
      return ledger_.refusal(
          entry.key, Code::kDenied, Reason::kNotSigned,
          fmt::format("cannot verify the signature on '{}' with the key of '{}'{}",
                      entry.key.value(), actor_of(session).value(),
                      session.who ? "" : "; signatures require a coordinator that uses keys"));
  }
  return std::nullopt;
}

std::optional<WriteRefusal> WriteRules::check_precondition(const ProposedWrite& write) const {
  const RecordPtr current = ledger_.find(write.key);
  const bool live = current && current->live();
  if (live && !register_of(current.get()))
    return inapplicable(
        Reason::kTypeMismatch,
        fmt::format("'{}' now has type {}", write.key.value(), to_text(type_of(*current->value))));
  if (live && !write.if_version && step_.policy(write.key.value()).strategy == Strategy::kFww &&
      !holds_register(current.get(), write.value))
    return inapplicable(Reason::kNone,
                        fmt::format("'{}' already exists and its policy is first-write-wins; "
                                    "delete it or give \"if_version\"",
                                    write.key.value()));
  const Revision version = live ? current->version : Revision();
  if (write.if_version && *write.if_version != version)
    return inapplicable(Reason::kNone,
                        fmt::format("expected version {} of '{}', found {}",
                                    write.if_version->value(), write.key.value(), version.value()));
  return std::nullopt;
}

}  // namespace waggle::coord
