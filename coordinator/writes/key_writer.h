#pragma once

// Applies a mutation of ordinary keys: resolves each entry against the current value, passes
// the results through the commit gate, and commits all entries or none.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "coordinator/admission/commit_gate.h"
#include "coordinator/services/conflict_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/writes/ancestor_loader.h"
#include "coordinator/writes/object_resolver.h"
#include "crdt/rules/verdict.h"

namespace waggle::coord {

class KeyWriter {
 public:
  KeyWriter(StepContext& step, Ledger& ledger, const CommitGate& gate, ConflictService& conflicts,
            ObjectResolver& objects, AncestorLoader& ancestors, WriteJobs& jobs)
      : step_(step),
        ledger_(ledger),
        gate_(gate),
        conflicts_(conflicts),
        objects_(objects),
        ancestors_(ancestors),
        jobs_(jobs),
        settle_([&jobs](const ConcurrentWrite& write) { return jobs.settle(write); }) {}

  // Asks for a resend, and changes nothing, while an ancestor is being read from the log. Nor does
  // it change anything if the write must wait for a job. It may advance the author's timestamp.
  [[nodiscard]] Outcome apply(const Session& session, const Mutation& mutation, Author& author);
  [[nodiscard]] ObjectResolver& objects() const { return objects_; }
  [[nodiscard]] const CommitGate& gate() const { return gate_; }
  // A running total of the value bytes that resolving and validation had to scan.
  [[nodiscard]] std::size_t scanned_bytes() const {
    return scanned_bytes_ + gate_.validation_work();
  }

 private:
  struct ResolvedEntry {
    const Entry* entry;
    RecordPtr current;
    RecordPtr ancestor;
    Verdict verdict;
    Hash128 content;
    bool renewal = false;  // the value is unchanged
    Metadata kept = {};    // of the current record
    std::shared_ptr<const PreparedDelta> delta = {};
    Revision seen = {};  // by its author, of this key

    // The current record with the time and writer that the entry was weighed against.
    [[nodiscard]] RecordPtr rival() const;
  };

  [[nodiscard]] std::optional<Outcome> load_ancestors(const Session& session,
                                                      const Mutation& mutation,
                                                      const Author& author);
  [[nodiscard]] Outcome park(const Mutation& mutation, const ResolvedEntry& item,
                             const Author& author);
  // A value that could never commit is handed back instead of parked.
  [[nodiscard]] std::optional<Outcome> check_parkable(FenceToken fence,
                                                      std::span<const Entry> entries) const;
  // For a change of part of a document.
  [[nodiscard]] Entry as_parked_put(const ResolvedEntry& item, const Author& author) const;
  // The author with what it had seen of this entry's key.
  [[nodiscard]] Author author_of(const Mutation& mutation, const Entry& entry, Author author) const;
  [[nodiscard]] ResolvedEntry resolve(const Mutation& mutation, std::uint32_t index,
                                      const Author& author);
  // A restore reuses revision numbers, so a condition on an undone revision must fail.
  [[nodiscard]] Violation check_epoch(const Mutation& mutation, const Entry& entry) const;
  // True for a change of a part that was made before its key expired, and would bring back a
  // fragment that never does.
  [[nodiscard]] bool outlives_key(const Mutation& mutation, const ResolvedEntry& item,
                                  const Author& author) const;
  // True if a write that changes no value must still commit, to restart or replace a time to live.
  [[nodiscard]] bool affects_ttl(const Mutation& mutation, const ResolvedEntry& item) const;
  // A change of part of a live key keeps its expiry and its annotations, unless it gives its own.
  void keep_metadata(const Mutation& mutation, ResolvedEntry& item) const;
  // Stores the time of an entry that changed nothing, if it counts. The key keeps its version.
  void keep_stamp(const Mutation& mutation, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome commit(std::vector<ResolvedEntry>& resolved, const Attempt& attempt,
                               const Author& author);
  // Returns false if the write must wait for a job.
  [[nodiscard]] bool prepare_deltas(std::vector<ResolvedEntry>& resolved);
  // Reports a rejection or a conflict. A conflict that a rule decided leaves a receipt.
  [[nodiscard]] Outcome refuse(const ResolvedEntry& item, const Author& author);
  // Refuses a write that would have been parked.
  [[nodiscard]] Outcome hand_back(const ResolvedEntry& item) const;
  [[nodiscard]] Outcome reject(Reason reason, const Key& key, std::string text) const;
  [[nodiscard]] RecordPtr build_record(ResolvedEntry& item, const Author& author);
  [[nodiscard]] Receipt build_receipt(const ResolvedEntry& item, const Author& author) const;

  StepContext& step_;
  Ledger& ledger_;
  const CommitGate& gate_;
  ConflictService& conflicts_;
  ObjectResolver& objects_;
  AncestorLoader& ancestors_;
  WriteJobs& jobs_;
  const SettleConcurrent settle_;
  std::size_t scanned_bytes_ = 0;
  std::vector<Candidate> candidates_;  // of the current mutation; kept for its capacity
};

}  // namespace waggle::coord
