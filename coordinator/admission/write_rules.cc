#include "coordinator/admission/write_rules.h"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/limits.h"
#include "consensus/own_keys.h"
#include "coordinator/state/record_terms.h"
#include "protocol/shape.h"
#include "protocol/time_to_live.h"

namespace waggle::coord {
namespace {

WriteRefusal inapplicable(Reason reason, std::string text) {
  return {Code::kConflict, reason, std::move(text)};
}

std::string holder_name(const Claim& claim) {
  if (!claim.label.empty()) return claim.label;
  return is_client_agent(claim.holder.agent) ? "a client" : claim.holder.agent.value();
}

// True if the result of the operation depends on, or reveals, the current value.
bool depends_on_current_value(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return depends_on_current_value(field->op->op);
  if (const auto* incr = std::get_if<IncrOp>(&op))
    return incr->type == ValueType::kBoundedCounter && incr->amount < 0;
  return is_edit(op) || std::holds_alternative<SetRemoveOp>(op) ||
         std::holds_alternative<ResetOp>(op) || std::holds_alternative<EscrowOp>(op);
}

bool depends_on_current_value(const Entry& entry) {
  return std::holds_alternative<ExpectUnchanged>(entry.expect) ||
         depends_on_current_value(entry.op);
}

Violation check_ttl(const Key& key, const Metadata& metadata) {
  if (metadata.empty() || !metadata.contains(kTtlMetadata)) return std::nullopt;
  if (is_own_key(key.value()))
    return fmt::format("'{}' is a reserved key and cannot have a time to live", key.value());
  if (ttl_millis_of(metadata)) return std::nullopt;
  return fmt::format("invalid time to live for '{}': {} must be an integer from 1 to {}",
                     key.value(), kTtlMetadata, kMaxTtlMillis);
}

}  // namespace

std::string describe_holder(const Claim& claim, Millis remaining) {
  return fmt::format("'{}' is held by {} under token {} and expires in {} ms unless renewed",
                     claim.pattern, holder_name(claim), claim.token.value(),
                     std::max<std::int64_t>(remaining.count, 0));
}

std::string join_names(const std::set<AgentId>& agents) {
  std::string text;
  for (const AgentId& agent : agents)
    text += fmt::format("{}{}", text.empty() ? "" : ", ", agent.value());
  return text;
}

// The order of the checks decides which error a client sees.
std::optional<Outcome> WriteRules::check_submit(const Session& session,
                                                const Mutation& mutation) const {
  if (auto refusal = check_permissions(session, mutation)) return refusal;
  for (const Entry& entry : mutation.entries)
    if (Violation text = check_ttl(entry.key, entry.metadata))
      return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid, *std::move(text));
  if (auto refusal = check_signatures(session, mutation)) return refusal;
  if (auto refusal = check_sealing(mutation)) return refusal;
  return check_fence(mutation);
}

// A durable key that predates its ephemeral policy can still be deleted.
Violation WriteRules::check_class(const Entry& entry, const Record* current) const {
  const Policy& policy = step_.policy(entry.key.value());
  if (!policy.ephemeral) return std::nullopt;
  if (std::holds_alternative<DeleteOp>(entry.op) && current != nullptr && current->live())
    return std::nullopt;
  return fmt::format(
      "keys that begin with '{}' are ephemeral by policy; use a single unconditional put or delete "
      "with `ephemeral`",
      policy.prefix);
}

// Attached writes count as unsealed, unsigned writes by the sender of the document.
std::optional<Outcome> WriteRules::authorize_attached(
    const Session& session, const Key& document, const std::vector<ProposedWrite>& writes) const {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(document, code, reason, std::move(text));
  };
  for (const ProposedWrite& write : writes) {
    const std::string& key = write.key.value();
    if (Violation text = access_.check(session, Act::kWrite, key))
      return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
    if (std::optional<WriteRefusal> refusal = check_attached_policy(write))
      return refused(refusal->code, refusal->reason, std::move(refusal->text));
  }
  if (Violation text = check_key_quota(session, count_new_keys(writes))) {
    step_.count("over_limit_keys");
    return refused(Code::kRejected, Reason::kTooMany, *std::move(text));
  }
  return std::nullopt;
}

std::optional<WriteRefusal> WriteRules::check_attached_policy(const ProposedWrite& write) const {
  const std::string& key = write.key.value();
  const Policy& policy = step_.policy(key);
  if (policy.signed_writes)
    return WriteRefusal{Code::kDenied, Reason::kNotSigned,
                        fmt::format("'{}' requires signed writes, which proposals and tasks cannot "
                                    "make; put it from an agent that has a key",
                                    key)};
  if (Violation text = check_sealing(write.key, write.value.content))
    return WriteRefusal{Code::kDenied, Reason::kNotSealed,
                        *std::move(text) + "; proposals and tasks cannot write sealed values"};
  if (!policy.of_durable_registers())
    return WriteRefusal{Code::kRejected, Reason::kWrongClass,
                        fmt::format("proposals and tasks can write only durable registers, and the "
                                    "policy for '{}' sets another type or class",
                                    key)};
  return std::nullopt;
}

std::optional<WriteRefusal> WriteRules::check_applicable(
    const std::vector<ProposedWrite>& writes) const {
  if (ledger_.full()) return inapplicable(Reason::kStateFull, ledger_.state_full_text());
  for (const ProposedWrite& write : writes) {
    if (Violation text = check_size(write.key, &write.value))
      return inapplicable(Reason::kTooLarge, *text);
    // A restart may have changed the policies since the write was authorized.
    if (auto refusal = check_attached_policy(write))
      return inapplicable(refusal->reason, refusal->text);
    std::optional<WriteRefusal> refusal = check_precondition(write);
    if (!refusal) continue;
    // The reader of this message may not be allowed to read the key.
    if (filter_.is_public(write.key)) return refusal;
    return inapplicable(
        Reason::kNone,
        fmt::format("the write cannot be applied to the current value of the private key '{}'",
                    write.key.value()));
  }
  return std::nullopt;
}

Violation WriteRules::check_approved_writes(const AgentId& proposer,
                                            const std::vector<ProposedWrite>& writes) const {
  if (auto refusal = check_applicable(writes)) return refusal->text;
  const Session* session = step_.sessions().holder(ledger_.id(), proposer);
  const std::uint64_t new_keys = count_new_keys(writes);
  return session != nullptr ? check_key_quota(*session, new_keys)
                            : check_key_quota(proposer, new_keys);
}

std::uint64_t WriteRules::count_new_keys(const std::vector<ProposedWrite>& writes) const {
  std::uint64_t count = 0;
  for (const ProposedWrite& write : writes)
    if (const RecordPtr current = ledger_.find(write.key); !current || !current->live()) ++count;
  return count;
}

std::optional<Outcome> WriteRules::check_task_writes(
    const Key& key, const std::vector<ProposedWrite>& writes) const {
  for (const ProposedWrite& write : writes)
    if (Violation text = check_proposal_required(write.key.value()))
      return ledger_.refusal(key, Code::kDenied, Reason::kNeedsProposal, *std::move(text));
  if (auto refusal = check_applicable(writes))
    return ledger_.refusal(key, refusal->code, refusal->reason,
                           refusal->text + "; you still hold the task");
  return std::nullopt;
}

std::optional<WriteRefusal> WriteRules::check_offer(const Session& session,
                                                    const Answer& answer) const {
  const std::string& key = answer.key.value();
  const Register& value = answer.offer.value;
  const Policy& policy = step_.policy(key);
  const auto refused = [&](Reason reason, std::string text) {
    return WriteRefusal{Code::kRejected, reason, std::move(text)};
  };
  if (const Status shape = check_key(key); !shape)
    return refused(Reason::kInvalid, shape.error().text);
  if (is_own_key(key))
    return refused(Reason::kReserved,
                   fmt::format("'{}' is a reserved key and takes no offers", key));
  if (policy.ephemeral)
    return refused(Reason::kWrongClass, fmt::format("'{}' is ephemeral and takes no offers", key));
  if (HlcClock::too_far_ahead(std::max(answer.offer.hlc, answer.offer.stamp()),
                              step_.wall_millis()))
    return refused(Reason::kClockAhead,
                   "the offer's timestamp is in the future; check the agent's clock");
  if (const Status valid = check_clock(answer.offer.hints.clock); !valid)
    return refused(Reason::kInvalid, valid.error().text);
  if (Violation text = check_size(answer.key, &value))
    return refused(Reason::kTooLarge, *std::move(text));
  if (const Status shape = check_register(value.content, value.bytes); !shape)
    return refused(Reason::kInvalid, shape.error().text);
  for (const Act act : {Act::kRead, Act::kWrite})
    if (Violation text = access_.check(session, act, key))
      return WriteRefusal{Code::kDenied, Reason::kNotAllowed, *std::move(text)};
  const auto audited = [&](Reason reason, std::string text) {
    access_.audit_denial(session, Act::kWrite, key, text);
    return WriteRefusal{Code::kDenied, reason, std::move(text)};
  };
  if (Violation text = check_proposal_required(key))
    return audited(Reason::kNeedsProposal, *std::move(text));
  if (Violation text = check_sealing(answer.key, value.content))
    return audited(Reason::kNotSealed, *std::move(text));
  if (policy.signed_writes)
    return audited(
        Reason::kNotSigned,
        fmt::format("'{}' requires signed writes, and offers are not signed; use put", key));
  return std::nullopt;
}

std::optional<WriteRefusal> WriteRules::check_ephemeral(const Session& session,
                                                        const EphemeralEntry& entry) const {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return WriteRefusal{code, reason, std::move(text)};
  };
  if (is_own_key(entry.key.value()))
    return refused(
        Code::kRejected, Reason::kReserved,
        fmt::format("'{}' is a reserved key and cannot be ephemeral", entry.key.value()));
  if (Violation text = access_.check(session, Act::kWrite, entry.key.value()))
    return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (!filter_.is_public(entry.key))
    return refused(Code::kDenied, Reason::kNotAllowed,
                   fmt::format("'{}' cannot be ephemeral: ephemeral keys are sent to all agents, "
                               "but the access file restricts who may read it",
                               entry.key.value()));
  // Ephemeral writes carry no fencing token, so only the holder may write under a claim.
  const Claim* claim = claims_.over(entry.key.value());
  if (claim != nullptr && claim->holder != Claimant{session.agent, session.process})
    return refused(Code::kDenied, Reason::kClaimed, *check_claim(entry.key.value(), FenceToken()));
  const Policy& policy = step_.policy(entry.key.value());
  if (!policy.ephemeral)
    return refused(Code::kRejected, Reason::kWrongClass,
                   fmt::format("'{}' is durable by its policy; write it without `ephemeral`, or "
                               "add a policy with `class = \"ephemeral\"`",
                               entry.key.value()));
  if (const RecordPtr current = ledger_.find(entry.key); current && current->live())
    return refused(Code::kRejected, Reason::kWrongClass,
                   fmt::format("'{}' still has a durable value from an earlier policy; delete it "
                               "without `ephemeral` first",
                               entry.key.value()));
  if (!entry.value) return std::nullopt;
  if (Violation text = check_sealing(entry.key, entry.value->content)) {
    access_.audit_denial(session, Act::kWrite, entry.key.value(), *text);
    return refused(Code::kDenied, Reason::kNotSealed, *std::move(text));
  }
  if (const Status shape = check_register(entry.value->content, entry.value->bytes); !shape)
    return refused(Code::kRejected, Reason::kInvalid, shape.error().text);
  if (Violation text = check_ttl(entry.key, entry.metadata))
    return refused(Code::kRejected, Reason::kInvalid, *std::move(text));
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
  if (Violation text = check_size(entry.key, &*entry.value))
    return refused(Code::kRejected, Reason::kTooLarge, *std::move(text));
  return std::nullopt;
}

Violation WriteRules::check_key_quota(const Session& session, std::uint64_t new_keys) const {
  // The coordinator's own process has no quota.
  return session.sender.counted() ? check_key_quota(session.agent, new_keys) : std::nullopt;
}

Violation WriteRules::check_key_quota(const AgentId& agent, std::uint64_t new_keys) const {
  if (step_.options().limits.keys == 0 || new_keys == 0) return std::nullopt;
  const std::uint64_t shares = is_client_agent(agent) ? Allowances::kClientsShares : 1;
  const std::uint64_t limit = std::min(step_.options().limits.keys, TokenBucket::kMax) * shares;
  const std::uint64_t owned = ledger_.state().owned_by(agent);
  if (owned + new_keys <= limit) return std::nullopt;
  return fmt::format(
      "the key quota of {} is exceeded: {} in use, {} more requested, limit {} (limits.keys); "
      "delete some first",
      is_client_agent(agent) ? std::string("clients") : fmt::format("agent '{}'", agent.value()),
      owned, new_keys, limit);
}

std::string WriteRules::too_large_text(const Key& key, std::size_t bytes) const {
  return fmt::format("'{}' would have {} bytes; the limit is {} (limits.value_bytes)", key.value(),
                     bytes, step_.options().limits.value_bytes);
}

Violation WriteRules::check_size(const Key& key, const Register* value) const {
  if (value == nullptr || value->bytes.size() <= step_.options().limits.value_bytes)
    return std::nullopt;
  return too_large_text(key, value->bytes.size());
}

std::optional<Outcome> WriteRules::check_permissions(const Session& session,
                                                     const Mutation& mutation) const {
  for (const Entry& entry : mutation.entries) {
    const Act act = std::holds_alternative<ClearOp>(entry.op) ? Act::kAdminister
                                                              : act_of_write(entry.key.value());
    Violation text = act == Act::kAdminister ? access_.check_pattern(session, act, "*")
                                             : access_.check(session, act, entry.key.value());
    if (text)
      return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
    // The writer's cursor covers records that it was never shown; they must not count as seen.
    if (!depends_on_current_value(entry) || session.rights->allows(Act::kRead, entry.key.value()))
      continue;
    const RecordPtr current = ledger_.find(entry.key);
    if (!current || !current->live()) continue;
    text =
        fmt::format("this operation depends on the current value of '{}', which '{}' may not read",
                    entry.key.value(), principal_of(session.who, session.agent).value());
    access_.audit_denial(session, Act::kRead, entry.key.value(), *text);
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
  }
  return std::nullopt;
}

// Verifies every signature, required or not, because it is stored with the record.
std::optional<Outcome> WriteRules::check_signatures(const Session& session,
                                                    const Mutation& mutation) const {
  const Writer writer{session.agent, mutation.incarnation, mutation.seq};
  for (const Entry& entry : mutation.entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    const bool plain = put != nullptr && put->type == ValueType::kRegister;
    const auto refused = [&](std::string text) {
      return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotSigned, std::move(text));
    };
    if (entry.signature &&
        (!plain || session.who == nullptr ||
         !verifies(session.who->signing,
                   bytes_to_sign(ledger_.id(), entry.key, writer,
                                 Register{put->content, put->bytes}, entry.metadata),
                   *entry.signature)))
      return refused(
          fmt::format("cannot verify the signature on '{}' with the key of '{}'; signatures "
                      "require a coordinator that uses keys",
                      entry.key.value(), session.agent.value()));
    // Deletions and dismissals store no value, and reserved keys have their own rules.
    const auto* settle = std::get_if<SettleOp>(&entry.op);
    const bool writes = !std::holds_alternative<DeleteOp>(entry.op) &&
                        !std::holds_alternative<ClearOp>(entry.op) &&
                        (settle == nullptr || settle->how != Settle::kDismiss);
    if (entry.signature || !writes || is_own_key(entry.key.value()) ||
        !step_.policy(entry.key.value()).signed_writes)
      continue;
    return refused(
        plain
            ? fmt::format("'{}' requires signed writes; write it from an agent that has a key and "
                          "signs (one-shot commands do not sign)",
                          entry.key.value())
            : fmt::format("'{}' requires signed writes, and only a put of a register can be signed",
                          entry.key.value()));
  }
  return std::nullopt;
}

Violation WriteRules::check_sealing(const Key& key, ContentType content) const {
  if (content == ContentType::kSealed || is_own_key(key.value()) ||
      !step_.policy(key.value()).sealed)
    return std::nullopt;
  return fmt::format(
      "'{}' accepts sealed values only; use --group-key FILE with a key that covers it (see "
      "`waggle keys group`)",
      key.value());
}

std::optional<Outcome> WriteRules::check_sealing(const Mutation& mutation) const {
  for (const Entry& entry : mutation.entries) {
    if (std::holds_alternative<DeleteOp>(entry.op) || std::holds_alternative<ClearOp>(entry.op))
      continue;
    // Only registers can be sealed.
    ContentType content = ContentType::kText;
    if (const auto* put = std::get_if<PutOp>(&entry.op); put && put->type == ValueType::kRegister)
      content = put->content;
    if (const auto* settle = std::get_if<SettleOp>(&entry.op)) {
      if (settle->how != Settle::kValue) continue;
      content = settle->value.content;
    }
    if (Violation text = check_sealing(entry.key, content)) {
      step_.count("plain_writes_refused");
      return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotSealed, *std::move(text));
    }
  }
  return std::nullopt;
}

std::optional<Outcome> WriteRules::check_fence(const Mutation& mutation) const {
  Outcome outcome;
  outcome.code = Code::kDenied;
  outcome.revision = ledger_.head();
  for (const Entry& entry : mutation.entries) {
    outcome.key = entry.key;
    if (std::holds_alternative<ClearOp>(entry.op)) {
      if (claims_.size() == 0) continue;
      outcome.reason = Reason::kClaimed;
      outcome.text = fmt::format(
          "claims are held in this swarm ({}); release them before clearing it", claims_.size());
      return outcome;
    }
    if (is_claim_key(entry.key.value())) {
      outcome.code = Code::kRejected;
      outcome.reason = Reason::kReserved;
      outcome.text = fmt::format("'{}': keys that begin with '{}' are reserved; use `waggle claim`",
                                 entry.key.value(), kClaimKeys);
      return outcome;
    }
    if (is_own_key(entry.key.value())) {
      // TaskService checks the token of a task report.
      if (mutation.entries.size() == 1 && is_task_key(entry.key.value())) return std::nullopt;
      if (mutation.entries.size() == 1) continue;
      outcome.code = Code::kRejected;
      outcome.reason = Reason::kReserved;
      outcome.text =
          fmt::format("'{}': an entity, proposal, vote or task cannot be part of a group of writes",
                      entry.key.value());
      return outcome;
    }
    if (Violation text = check_proposal_required(entry.key.value())) {
      outcome.reason = Reason::kNeedsProposal;
      outcome.text = *std::move(text);
      break;
    }
    if (Violation text = check_claim(entry.key.value(), mutation.fence)) {
      outcome.reason = Reason::kClaimed;
      outcome.text = *std::move(text);
      break;
    }
  }
  // A writer that sends a token relies on its claim, so this error overrides the ones above.
  if (mutation.fence && claims_.of_token(mutation.fence) == nullptr) {
    outcome.reason = Reason::kStaleToken;
    outcome.text = fmt::format(
        "token {} is not held: it was never issued or its claim has ended; take the claim again",
        mutation.fence.value());
  }
  if (outcome.reason == Reason::kNone) return std::nullopt;
  step_.count("writes_fenced");
  return outcome;
}

Violation WriteRules::check_claim(std::string_view key, FenceToken token) const {
  const Claim* claim = claims_.over(key);
  if (claim == nullptr || claim->token == token) return std::nullopt;
  return fmt::format("'{}' is claimed: {}; take the claim yourself and write with its token", key,
                     describe_holder(*claim, claims_.end_of(claim->pattern) - step_.now()));
}

Violation WriteRules::check_proposal_required(std::string_view key) const {
  const Policy& policy = step_.policy(key);
  if (policy.vote_permille == 0) return std::nullopt;
  return fmt::format(
      "'{}' can be written only by a proposal approved by at least {}/1000 of {} (waggle propose "
      "--write {}=VALUE)",
      key, policy.vote_permille, policy.voters.empty() ? "all members" : join_names(policy.voters),
      key);
}

std::optional<WriteRefusal> WriteRules::check_precondition(const ProposedWrite& write) const {
  if (Violation text = check_claim(write.key.value(), {}))
    return inapplicable(Reason::kClaimed, *text);
  const RecordPtr current = ledger_.find(write.key);
  const bool live = current && current->live();
  if (live && !register_of(current.get()))
    return inapplicable(
        Reason::kTypeMismatch,
        fmt::format("'{}' now has type {}", write.key.value(), to_text(type_of(*current->value))));
  if (live && !write.if_version && step_.policy(write.key.value()).strategy == Strategy::kFww &&
      register_of(current.get()) != write.value)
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
