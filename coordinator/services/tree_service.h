#pragma once

// Indexes the trees of a swarm, and applies their rules to the writes that KeyWriter commits.

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "coordinator/services/conflict_service.h"
#include "coordinator/state/ledger.h"
#include "resolver/apply.h"
#include "tree/index.h"

namespace waggle::coord {

class TreeService final : public SwarmService {
 public:
  TreeService(StepContext& step, Ledger& ledger, ConflictService& conflicts)
      : step_(step), ledger_(ledger), conflicts_(conflicts) {}

  // Takes the place of judge() for a tree's key, and may supply a missing ancestor.
  [[nodiscard]] Verdict judge(const Mutation& mutation, Standing standing, const Author& author,
                              RecordPtr& ancestor);
  [[nodiscard]] Outcome park_write(const Mutation& mutation, const Entry& entry,
                                   const Author& author, const Verdict& verdict,
                                   const Record* ancestor);
  // Refuses a resolution that would store an invalid field or create a cycle.
  [[nodiscard]] std::optional<Outcome> check_settlement(const Key& key, const SettleOp& settle);
  // Call after a commit. Undoes or parks concurrent soft deletions that hide the write.
  void review_deletions(const Entry& written, const Author& author, Outcome& outcome);

  void restore() override;
  void on_commit(const Commit& commit) override;
  void on_clear() override { trees_.clear(); }
  void flush() override;

 private:
  [[nodiscard]] Outcome park(const Entry& entry, const Author& author, const Verdict& verdict,
                             const Record* ancestor);
  tree::Index& index_of(std::string_view name);

  StepContext& step_;
  Ledger& ledger_;
  ConflictService& conflicts_;
  std::map<std::string, tree::Index, std::less<>> trees_;
  bool may_have_empty_trees_ = false;
};

// Restores the entries of a write in the form of tree/packed_write.h. Fails with kStale if the
// agent must resend it whole.
[[nodiscard]] Result<Mutation> expand_packed_write(Ledger& ledger, const Session& session,
                                                   const Mutation& packed);

}  // namespace waggle::coord
