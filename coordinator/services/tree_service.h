#pragma once

// Indexes the trees of a swarm, decides concurrent edits for KeyWriter, and gives the commit gate
// their rules.

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "coordinator/admission/commit_gate.h"
#include "coordinator/services/conflict_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/writes/object_resolver.h"
#include "features/tree/index.h"
#include "resolver/apply.h"

namespace waggle::coord {

class TreeService final : public SwarmService, public KeyspaceRules, public ObjectResolver {
 public:
  TreeService(StepContext& step, Ledger& ledger, const CommitGate& gate, ConflictService& conflicts)
      : step_(step), ledger_(ledger), gate_(gate), conflicts_(conflicts) {}

  // By name. A tree whose last node was removed in this group may still have an empty one.
  [[nodiscard]] const std::map<std::string, tree::Index, std::less<>>& indexes() const {
    return trees_;
  }

  [[nodiscard]] bool resolves(const Key& key) const override;
  [[nodiscard]] Verdict judge(const Mutation& mutation, Standing standing, const Author& author,
                              RecordPtr& ancestor) override;
  [[nodiscard]] Outcome park_write(const Mutation& mutation, const Entry& entry,
                                   const Author& author, const Verdict& verdict,
                                   const Record* ancestor) override;
  void review_deletions(const Entry& written, const Attempt& attempt, const Author& author,
                        Outcome& outcome) override;
  [[nodiscard]] bool marks_deletion(const Key& key) const override;
  [[nodiscard]] bool is_packed(const Mutation& mutation) const override;
  [[nodiscard]] Result<Mutation> expand(const Session& session, const Mutation& packed) override;

  [[nodiscard]] std::optional<WriteRefusal> validate(std::span<const Candidate> changes) override;
  [[nodiscard]] std::optional<std::vector<Key>> expiring_with(const Key& due) override;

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
  const CommitGate& gate_;
  ConflictService& conflicts_;
  std::map<std::string, tree::Index, std::less<>> trees_;
  bool may_have_empty_trees_ = false;
};

}  // namespace waggle::coord
