#pragma once

// Applies a key's rules to every way of changing it. The ledger commits a change to an
// application's key only with a Permit, and only admit() issues one. The table in commit_gate.cc
// lists the rules from which each origin is exempt.

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/write_jobs.h"
#include "features/claims/claims.h"
#include "resolver/validation.h"

namespace waggle::coord {

// Reverts, restores and imports arrive as submitted mutations.
enum class Origin : std::uint8_t {
  kSubmit,
  kSettlement,
  kRound,
  kTask,
  kProposal,
  kEphemeral,
  kExpiry,
  kClear,
  kForcedClear,
};

struct Attempt {
  Origin origin = Origin::kSubmit;
  FenceToken fence = {};
  const AgentId* payer = nullptr;  // whose key quota applies, if any
  bool dry_run = false;            // leaves the structure of trees to the sender; see DryRuns
  std::int64_t pending_keys = 0;   // that the payer's earlier dry runs would have added
  bool may_wait = true;  // a refusal changes nothing, so the attempt can be repeated after a job
};

// A change that is about to be made. It points into its source.
struct Candidate {
  [[nodiscard]] static Candidate deletion(const Key& key) { return {.key = &key}; }
  [[nodiscard]] static Candidate of(const Key& key, const Register& value);
  [[nodiscard]] static Candidate of(const Key& key, const Value& value);
  // What is known of an entry before it is resolved.
  [[nodiscard]] static Candidate of(const Entry& entry);

  const Key* key = nullptr;
  bool stores = false;
  bool plaintext = false;
  bool is_signed = false;
  bool adds_to_crdt = false;
  bool merged = false;                 // the value combines the write with a concurrent one
  std::optional<ValueType> type = {};  // empty if it is not known yet
  std::size_t bytes = 0;
  const Register* value = nullptr;  // of a resolved register
  const Metadata* metadata = nullptr;
  const Op* op = nullptr;            // of an entry
  const Value* mergeable = nullptr;  // of a resolved value of another type
  const Op* applied = nullptr;       // if set, it turned the key's current value into `mergeable`
  const Metadata* stored_metadata = nullptr;  // if set, it replaces that of the current record
  const Record* ephemeral = nullptr;          // the current record, which the ledger does not hold
};

struct WriteRefusal {
  Code code;
  Reason reason;
  std::string text;
  Key key = {};
  bool invalid_value = false;  // by the policy's schema or validation function
};

// For an invalid value, `returned` is set but empty. WritePipeline fills it in from the mutation.
[[nodiscard]] Outcome refused_outcome(const Ledger& ledger, WriteRefusal refusal);

// The rules of a keyspace whose keys depend on each other.
class KeyspaceRules {
 public:
  virtual ~KeyspaceRules() = default;
  // Checks the state that the changes would leave together. Ignores keys of other keyspaces.
  [[nodiscard]] virtual std::optional<WriteRefusal> validate(
      std::span<const Candidate> changes) = 0;
  // The keys to delete because the time to live of `due` has passed; none if its object lives on.
  // Returns nothing for a key of another keyspace.
  [[nodiscard]] virtual std::optional<std::vector<Key>> expiring_with(const Key& due) = 0;
};

// For error messages.
[[nodiscard]] std::string describe_holder(const Claim& claim, Millis remaining);
[[nodiscard]] std::string join_names(const std::set<AgentId>& agents);

class CommitGate {
 public:
  CommitGate(StepContext& step, const Ledger& ledger, const Claims& claims, WriteJobs& jobs)
      : step_(step), ledger_(ledger), claims_(claims), jobs_(jobs) {}

  void add_keyspace(KeyspaceRules& rules) { keyspaces_.push_back(&rules); }

  // Checks the changes of one commit against every rule.
  [[nodiscard]] std::expected<Permit, WriteRefusal> admit(const Attempt& attempt,
                                                          std::span<const Candidate> changes) const;
  // The rules of one key, for an early answer. A claim is reported only if all others are met.
  [[nodiscard]] std::optional<WriteRefusal> check(const Attempt& attempt,
                                                  const Candidate& change) const;
  [[nodiscard]] std::optional<WriteRefusal> check_clear(Origin origin) const;
  [[nodiscard]] Violation check_quota(const AgentId& payer, std::uint64_t new_keys,
                                      std::int64_t pending_keys = 0) const;
  // What the changes add to the state or to its detached values. Negative if they only free bytes.
  [[nodiscard]] std::int64_t added_bytes(std::span<const Candidate> changes) const;
  [[nodiscard]] const Claims& claims() const { return claims_; }
  // The keys to delete because the time to live of `due` has passed.
  [[nodiscard]] std::vector<Key> expiring_with(const Key& due) const;
  // A running total of what validation has cost, in bytes of an equally long scan.
  [[nodiscard]] std::uint64_t validation_work() const { return values_.work(); }

 private:
  [[nodiscard]] std::optional<WriteRefusal> first_refusal(const Attempt& attempt,
                                                          const Candidate& change) const;
  [[nodiscard]] Violation check_detached(Origin origin, const Candidate& change) const;
  [[nodiscard]] Violation check_size(const Candidate& change) const;
  [[nodiscard]] std::optional<WriteRefusal> check_value(const Attempt& attempt,
                                                        const Policy& policy,
                                                        const Candidate& change) const;
  [[nodiscard]] bool unseals(const Candidate& change) const;
  [[nodiscard]] bool is_live(const Key& key) const;

  StepContext& step_;
  const Ledger& ledger_;
  const Claims& claims_;
  WriteJobs& jobs_;
  std::vector<KeyspaceRules*> keyspaces_;
  mutable ValueChecker values_;
};

}  // namespace waggle::coord
