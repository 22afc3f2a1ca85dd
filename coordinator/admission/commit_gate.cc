#include "coordinator/admission/commit_gate.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "coordinator/state/record_terms.h"
#include "protocol/keys/keyspace.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/detached.h"
#include "protocol/writes/time_to_live.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kStubBytes = 64;  // at most

struct OriginRules {
  std::string_view name;          // plural, for messages
  bool writes_keyspaces = false;  // may change the keys of trees
  bool registers_only = false;    // cannot write a key whose policy sets another type
  bool skips_vote = false;
  bool skips_class = false;
  bool whole_values = false;  // needs the current value and its own in memory, so none is detached
};

// In the order of Origin. The rules about values do not apply to deletions.
constexpr std::array<OriginRules, 9> kOriginRules = {{
    {.name = "writes", .writes_keyspaces = true},
    {.name = "resolutions", .writes_keyspaces = true},
    // A round has counted the votes for a register.
    {.name = "offers", .skips_vote = true, .whole_values = true},
    {.name = "task results", .registers_only = true},
    // ProposalRules has matched the proposal's threshold and electorate to the policy.
    {.name = "proposals", .registers_only = true, .skips_vote = true},
    {.name = "ephemeral writes", .skips_class = true, .whole_values = true},
    // The policy that requires the vote also sets the time to live.
    {.name = "expirations", .writes_keyspaces = true, .skips_vote = true},
    {.name = "clears"},
    {.name = "forced clears", .skips_vote = true},
}};

const OriginRules& rules_of(Origin origin) {
  return kOriginRules.at(std::to_underlying(origin));
}

Violation check_time_to_live(const Candidate& change, const Keyspace* space) {
  const Metadata* const metadata = change.metadata;
  if (metadata == nullptr || metadata->empty() || !metadata->contains(kTtlMetadata))
    return std::nullopt;
  if (space != nullptr)
    return fmt::format("'{}' is a reserved key and cannot have a time to live{}",
                       change.key->value(),
                       space->layout != nullptr ? " of its own; set one in the policy" : "");
  if (ttl_millis_of(*metadata)) return std::nullopt;
  return fmt::format("invalid time to live for '{}': {} must be an integer from 1 to {}",
                     change.key->value(), kTtlMetadata, kMaxTtlMillis);
}

std::optional<Stub> stub_of_candidate(const Candidate& change) {
  return change.op != nullptr ? stub_of(*change.op) : stub_of(change.value);
}

// Each segment has a header and a tag, and the last one is padded.
std::uint64_t with_sealing_overhead(std::uint64_t bytes) {
  return bytes + bytes / 256 + kValueChunkBytes / 8;
}

std::string unsigned_text(Origin origin, std::string_view key) {
  if (origin != Origin::kSubmit)
    return fmt::format(
        "'{}' requires signed writes, and {} are not signed; put it from an agent that has a key",
        key, rules_of(origin).name);
  return fmt::format(
      "'{}' requires signed writes; only a put of a register by an agent that has a key is signed "
      "(one-shot commands do not sign)",
      key);
}

std::string unsealed_text(const OriginRules& origin, std::string_view key) {
  return fmt::format(
      "'{}' accepts sealed values only; use --group-key FILE with a key that covers it (see "
      "`waggle keys group`){}",
      key, origin.registers_only ? "; proposals and tasks cannot write sealed values" : "");
}

std::string unsealing_text(const OriginRules& origin, std::string_view key) {
  return fmt::format(
      "'{}' holds a sealed value, which a plain one cannot replace; {}, or delete the key first",
      key,
      origin.registers_only
          ? "proposals and tasks cannot seal, so put it from an agent in the group"
          : "write it with its group key (--group-key FILE)");
}

std::string vote_text(const Policy& policy, std::string_view key) {
  if (const Keyspace* space = keyspace_of(key))
    return fmt::format(
        "the policy for '{}' requires a vote, and proposals cannot change {}; '{}' is read-only",
        policy.prefix, space->contents, key);
  return fmt::format(
      "'{}' can be written only by a proposal approved by at least {}/1000 of {} (waggle propose "
      "--write {}=VALUE)",
      key, policy.vote_permille, policy.voters.empty() ? "all members" : join_names(policy.voters),
      key);
}

std::string holder_name(const Claim& claim) {
  if (is_named_client(claim.holder.agent) && !claim.label.empty())
    return fmt::format("{} ({})", shown_name(claim.holder.agent), claim.label);
  if (!claim.label.empty()) return claim.label;
  return is_anonymous(claim.holder.agent) ? "a client" : shown_name(claim.holder.agent);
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

Outcome refused_outcome(const Ledger& ledger, WriteRefusal refusal) {
  Outcome outcome = ledger.unchanged();
  outcome.code = refusal.code;
  outcome.reason = refusal.reason;
  outcome.key = std::move(refusal.key);
  outcome.text = std::move(refusal.text);
  if (refusal.invalid_value) outcome.returned.emplace();
  return outcome;
}

Candidate Candidate::of(const Key& key, const Register& value) {
  return {.key = &key,
          .stores = true,
          .plaintext = content_of(value) != ContentType::kSealed,
          .type = ValueType::kRegister,
          .bytes = value.bytes.size(),
          .value = &value};
}

Candidate Candidate::of(const Key& key, const Value& value) {
  if (const auto* plain = std::get_if<Register>(&value)) return of(key, *plain);
  return {.key = &key,
          .stores = true,
          .plaintext = true,
          .type = type_of(value),
          .bytes = size_of(value),
          .mergeable = &value};
}

Candidate Candidate::of(const Entry& entry) {
  Candidate change{.key = &entry.key,
                   .stores = !std::holds_alternative<DeleteOp>(entry.op),
                   .plaintext = true,
                   .is_signed = entry.signature.has_value(),
                   .metadata = &entry.metadata,
                   .op = &entry.op};
  if (const auto* put = std::get_if<PutOp>(&entry.op);
      put != nullptr && put->type == ValueType::kRegister) {
    const std::optional<Stub> stub = stub_of(entry.op);
    change.plaintext = (stub ? stub->content : put->content) != ContentType::kSealed;
    change.bytes = put->bytes.size();
  } else if (const auto* settle = std::get_if<SettleOp>(&entry.op)) {
    change.stores = settle->how != Settle::kDismiss;
    change.plaintext =
        settle->how == Settle::kValue && settle->value.content != ContentType::kSealed;
  }
  return change;
}

std::expected<Permit, WriteRefusal> CommitGate::admit(const Attempt& attempt,
                                                      std::span<const Candidate> changes) const {
  const bool counted = attempt.payer != nullptr && step_.options().limits.keys > 0;
  std::uint64_t new_keys = 0;
  std::uint64_t freed_keys = 0;
  bool reserved = false;
  for (const Candidate& change : changes) {
    if (auto refusal = check(attempt, change)) return std::unexpected(*std::move(refusal));
    if (counted && change.stores && !is_live(*change.key)) ++new_keys;
    if (counted && !change.stores && is_live(*change.key) &&
        quota_owner(*ledger_.find(*change.key)) == owner_name(*attempt.payer))
      ++freed_keys;
    reserved = reserved || change.key->value().starts_with('~');
  }
  new_keys -= std::min(new_keys, freed_keys);
  if (reserved && !attempt.dry_run)
    for (KeyspaceRules* rules : keyspaces_)
      if (auto refusal = rules->validate(changes)) return std::unexpected(*std::move(refusal));
  if (Violation text =
          counted ? check_quota(*attempt.payer, new_keys, attempt.pending_keys) : std::nullopt) {
    step_.count("over_limit_keys");
    return std::unexpected(
        WriteRefusal{Code::kRejected, Reason::kTooMany, *std::move(text), *changes.front().key});
  }
  return Permit(changes.size());
}

std::optional<WriteRefusal> CommitGate::check(const Attempt& attempt,
                                              const Candidate& change) const {
  std::optional<WriteRefusal> refusal = first_refusal(attempt, change);
  if (refusal) refusal->key = *change.key;
  return refusal;
}

// The order decides which error a client sees.
std::optional<WriteRefusal> CommitGate::first_refusal(const Attempt& attempt,
                                                      const Candidate& change) const {
  const OriginRules& origin = rules_of(attempt.origin);
  const std::string& key = change.key->value();
  const Keyspace* const space = keyspace_of(key);
  if (space != nullptr && !origin.writes_keyspaces)
    return WriteRefusal{Code::kRejected, Reason::kReserved,
                        fmt::format("'{}' is a reserved key: {} cannot change {}; use `{}`", key,
                                    origin.name, space->contents, space->command)};
  if (Violation text = check_time_to_live(change, space))
    return WriteRefusal{Code::kRejected, Reason::kInvalid, *std::move(text)};
  if (Violation text = check_detached(attempt.origin, change))
    return WriteRefusal{Code::kRejected, Reason::kInvalid, *std::move(text)};
  // Policies and claims do not apply to these keys; their services have their own rules.
  if (space != nullptr && is_own_key(key)) return std::nullopt;

  const Policy& policy = step_.policy(key);
  if (change.stores && policy.signed_writes && !change.is_signed)
    return WriteRefusal{Code::kDenied, Reason::kNotSigned, unsigned_text(attempt.origin, key)};
  if (change.stores && policy.sealed && change.plaintext)
    return WriteRefusal{Code::kDenied, Reason::kNotSealed, unsealed_text(origin, key)};
  if (unseals(change))
    return WriteRefusal{Code::kDenied, Reason::kNotSealed, unsealing_text(origin, key)};
  if (policy.vote_permille != 0 &&
      (!origin.skips_vote || (attempt.origin == Origin::kRound &&
                              change.type.value_or(ValueType::kRegister) != ValueType::kRegister)))
    return WriteRefusal{Code::kDenied, Reason::kNeedsProposal, vote_text(policy, key)};
  if (origin.registers_only && !policy.of_durable_registers())
    return WriteRefusal{Code::kRejected, Reason::kWrongClass,
                        fmt::format("proposals and tasks can write only durable registers, and the "
                                    "policy for '{}' sets another type or class",
                                    key)};
  // A durable key that predates its ephemeral policy can still be deleted.
  if (policy.ephemeral && !origin.skips_class && (change.stores || !is_live(*change.key)))
    return WriteRefusal{Code::kRejected, Reason::kWrongClass,
                        fmt::format("keys that begin with '{}' are ephemeral by policy; use a "
                                    "single unconditional put or delete with `ephemeral`",
                                    policy.prefix)};
  if (policy.type && change.type && *policy.type != *change.type)
    return WriteRefusal{Code::kRejected, Reason::kTypeMismatch,
                        fmt::format("the policy of '{}' requires type {}, not {}", key,
                                    to_text(*policy.type), to_text(*change.type))};
  if (Violation text = check_size(change))
    return WriteRefusal{Code::kRejected, Reason::kTooLarge, *std::move(text)};
  // A stub can only be a side of a conflict here, which was validated when it was written.
  if (policy.validates() && !stub_of(change.value))
    if (auto refusal = check_value(attempt, policy, change)) return refusal;
  const Claim* const claim = claims_.over(key);
  if (claim == nullptr || claim->token == attempt.fence) return std::nullopt;
  return WriteRefusal{
      Code::kDenied, Reason::kClaimed,
      fmt::format("'{}' is claimed: {}; {}", key,
                  describe_holder(*claim, claims_.end_of(claim->pattern) - step_.now()),
                  origin.registers_only
                      ? "the writes of a task or proposal cannot change a claimed key, so its "
                        "holder must release the claim first or write the key separately"
                      : "take the claim yourself and write with its token")};
}

Violation CommitGate::check_detached(Origin origin, const Candidate& change) const {
  if (!change.stores) return std::nullopt;
  const std::string& key = change.key->value();
  const std::optional<Stub> stub = stub_of_candidate(change);
  const bool large = stub && stub->large();
  const bool asked = change.metadata != nullptr && !change.metadata->empty() &&
                     change.metadata->contains(kDetachMetadata);
  const bool is_partial =
      change.op != nullptr && !is_one_of<PutOp, ReplaceOp, SettleOp>(*change.op);
  const OriginRules& rules = rules_of(origin);
  // An offer has no type until its round ends. It may stand for many rounds, while the key changes.
  const bool is_open_offer = origin == Origin::kRound && !change.type;
  if ((is_partial || (rules.whole_values && !is_open_offer)) &&
      ledger_.state().detached_bytes() > 0 && stub_of(register_in(ledger_.find(*change.key).get())))
    return fmt::format("'{}': {}", key, kOnlyWholeWrites);
  if (rules.whole_values && (large || asked || step_.detaches(key, {})))
    return fmt::format("'{}': {} cannot have detached values; use put", key, rules.name);
  if (!large && !asked) return std::nullopt;

  const char* const what = large ? "a value of more than 1 MiB" : "a detached value";
  const Policy& policy = step_.policy(key);
  const auto refused = [&](std::string_view why) {
    return fmt::format("'{}' cannot hold {}: {}", key, what, why);
  };
  if (keyspace_of(key) != nullptr) return refused("it is a reserved key");
  if (is_partial || change.type.value_or(ValueType::kRegister) != ValueType::kRegister)
    return refused("only a whole register can be detached");
  if (policy.merges()) return refused("its policy merges concurrent values");
  if (!large) return std::nullopt;
  if (policy.validates()) return refused("its policy validates values");
  if (policy.signed_writes) return refused("its policy requires signed writes");
  return std::nullopt;
}

Violation CommitGate::check_size(const Candidate& change) const {
  if (const std::optional<Stub> stub = stub_of_candidate(change); stub && stub->large()) {
    const std::uint64_t most = step_.options().limits.value_bytes;
    const bool has_overhead = stub->content == ContentType::kSealed && most > limits::kValueBytes;
    if (stub->size <= (has_overhead ? with_sealing_overhead(most) : most)) return std::nullopt;
    return fmt::format("'{}' would have at least {} bytes; the limit is {} (limits.value_bytes)",
                       change.key->value(), stub->size, most);
  }
  const std::size_t limit = step_.options().limits.small_value_bytes();
  // Removals from a CRDT value leave markers, so additions must leave some room for them.
  const std::size_t reserved = change.adds_to_crdt ? limit / 16 : 0;
  if (change.bytes <= limit - reserved) return std::nullopt;
  // A value that predates the limit may still shrink.
  const RecordPtr current = ledger_.find(*change.key);
  if (current && current->live() && change.bytes <= size_of(*current->value)) return std::nullopt;
  return fmt::format("'{}' would have {} bytes; the limit is {} (limits.value_bytes{})",
                     change.key->value(), change.bytes, limit - reserved,
                     reserved == 0 ? "" : ", less a sixteenth that is kept for removals");
}

// A deletion has no value, and an entry has none until it is resolved.
std::optional<WriteRefusal> CommitGate::check_value(const Attempt& attempt, const Policy& policy,
                                                    const Candidate& change) const {
  const Key& key = *change.key;
  const RecordPtr current = change.mergeable != nullptr ? ledger_.find(key) : nullptr;
  const auto whole = [&](const JsonSchema& schema, const Value& value) {
    if (!attempt.may_wait) return jobs_.check_now(schema, value);
    return jobs_.check(schema, value,
                       {key, current ? current->version : Revision(), ledger_.state().floor()});
  };
  Status valid;
  if (change.value != nullptr) {
    valid = values_.check(policy, key, *change.value, nullptr, nullptr, whole);
  } else if (change.mergeable != nullptr) {
    valid = values_.check(policy, key, *change.mergeable,
                          current && current->live() ? &*current->value : nullptr, change.applied,
                          whole);
  }
  if (valid) return std::nullopt;
  if (jobs_.must_wait()) return WriteRefusal{Code::kUnavailable, Reason::kNone, {}};
  step_.count("invalid_values_refused");
  return WriteRefusal{
      .code = Code::kRejected,
      .reason = Reason::kInvalid,
      .text = fmt::format("invalid {}value for '{}': {}", change.merged ? "merged " : "",
                          change.key->value(), valid.error().text),
      .invalid_value = true};
}

std::optional<WriteRefusal> CommitGate::check_clear(Origin origin) const {
  if (claims_.size() > 0)
    return WriteRefusal{
        Code::kDenied, Reason::kClaimed,
        fmt::format("claims are held in this swarm ({}); release them before clearing it",
                    claims_.size())};
  if (rules_of(origin).skips_vote) return std::nullopt;
  const auto needs_vote = [this](const Key& key) {
    return !is_own_key(key.value()) && step_.policy(key.value()).vote_permille != 0;
  };
  const SwarmState::Listing voted = ledger_.state().list({}, 1, 0, needs_vote);
  if (voted.changes.empty()) return std::nullopt;
  return WriteRefusal{
      Code::kDenied, Reason::kNeedsProposal,
      fmt::format("the swarm has keys that only a vote may change, under the policy for '{}'; use "
                  "--force to delete them without one",
                  step_.policy(voted.changes.front().key.value()).prefix)};
}

Violation CommitGate::check_quota(const AgentId& payer, std::uint64_t new_keys,
                                  std::int64_t pending_keys) const {
  if (step_.options().limits.keys == 0 || new_keys == 0) return std::nullopt;
  const std::uint64_t shares = is_anonymous(payer) ? Allowances::kClientsShares : 1;
  const std::uint64_t limit = std::min(step_.options().limits.keys, TokenBucket::kMax) * shares;
  const auto owned = static_cast<std::uint64_t>(std::max<std::int64_t>(
      static_cast<std::int64_t>(ledger_.state().owned_by(payer)) + pending_keys, 0));
  if (owned + new_keys <= limit) return std::nullopt;
  return fmt::format(
      "the key quota of {} is exceeded: {} in use, {} more requested, limit {} (limits.keys); "
      "delete some first",
      is_anonymous(payer) ? std::string("clients")
                          : fmt::format("agent '{}'", owner_name(payer).value()),
      owned, new_keys, limit);
}

// The writer's name and signature are left out, so that any agent can replace a value.
std::int64_t CommitGate::added_bytes(std::span<const Candidate> changes) const {
  std::int64_t in_memory = 0;
  std::int64_t detached = 0;
  const auto count = [&](std::int64_t sign, const Candidate& one, const Metadata& metadata) {
    Record bare;
    bare.metadata = metadata;
    in_memory += sign * static_cast<std::int64_t>(wire_size(*one.key, bare));
    const std::optional<Stub> stub = stub_of(one.value);
    const bool detaches =
        sign > 0 && one.value != nullptr && step_.detaches(one.key->value(), metadata);
    (stub || detaches ? detached : in_memory) +=
        sign * static_cast<std::int64_t>(stub ? stub->size : one.bytes);
  };
  for (const Candidate& change : changes) {
    const Key& key = *change.key;
    const RecordPtr current = ledger_.find(key);
    const Metadata before = current ? current->metadata : Metadata();
    if (current)
      count(-1, current->live() ? Candidate::of(key, *current->value) : Candidate::deletion(key),
            before);
    count(1, change, change.stored_metadata != nullptr ? *change.stored_metadata : before);
  }
  // A value may move to the disk as it shrinks, and a short one may take the place of a stub.
  return in_memory > (detached < 0 ? kStubBytes : 0) ? in_memory : in_memory + detached;
}

std::vector<Key> CommitGate::expiring_with(const Key& due) const {
  for (KeyspaceRules* rules : keyspaces_)
    if (std::optional<std::vector<Key>> keys = rules->expiring_with(due)) return *std::move(keys);
  return {due};
}

bool CommitGate::unseals(const Candidate& change) const {
  if (!change.stores || !change.plaintext) return false;
  const RecordPtr durable = ledger_.find(*change.key);
  const Register* const current =
      register_in(change.ephemeral != nullptr ? change.ephemeral : durable.get());
  return current != nullptr && content_of(*current) == ContentType::kSealed;
}

bool CommitGate::is_live(const Key& key) const {
  const RecordPtr current = ledger_.find(key);
  return current && current->live();
}

}  // namespace waggle::coord
