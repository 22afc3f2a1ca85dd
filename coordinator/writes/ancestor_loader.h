#pragma once

// Finds the version that a concurrent write was based on, for a three-way merge. Recent versions
// are in History. An older one is in the operation log, which a core cannot read: the loader asks
// the host for it, the writer is told to resend, and the second attempt finds it here.
//
// The log also says whether a writer's own changes of a CRDT hide those of another writer.

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>

#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/swarm_service.h"

namespace waggle::coord {

class AncestorLoader final : public SwarmService {
 public:
  // All ancestors of one mutation must be held at once, or it would be resent forever.
  static constexpr std::size_t kLoadsAtOnce = 32;

  AncestorLoader(StepContext& step, Ledger& ledger) : step_(step), ledger_(ledger) {}

  // Requests the entry's ancestor from the log if it needs one. Returns false while that is
  // pending. `needed` counts the loads of one mutation.
  [[nodiscard]] bool prepare(const Entry& entry, const Author& author, std::size_t& needed);
  // The version of a register that the author knew, or null if the log lacks it. Empty while it is
  // being read; ask again after on_loaded().
  [[nodiscard]] std::optional<RecordPtr> load(const Key& key, const Author& author);
  // False while a new load would have to wait.
  [[nodiscard]] bool has_room() const;
  void on_loaded(const AncestorLoaded& loaded);
  // Returns null if the ancestor is neither kept nor loaded.
  [[nodiscard]] RecordPtr find(const Entry& entry, const RecordPtr& current,
                               const Author& author) const;

  void on_commit(const Commit& commit) override;
  void on_clear() override { loads_.clear(); }
  void sweep() override;

 private:
  struct Load {
    std::shared_ptr<const HistoryRead> read;
    Instant requested;
    bool done = false;
    RecordPtr record = {};  // null if the log does not have it

    [[nodiscard]] const AncestorQuery& query() const {
      return std::get<AncestorQuery>(read->query);
    }
  };

  // True if only the log can tell what the entry needs.
  [[nodiscard]] bool lacks_ancestor(const Entry& entry, const Author& author) const;
  [[nodiscard]] const Load* find_load(const Key& key, const Author& author) const;
  void request(const Key& key, const Author& author);

  StepContext& step_;
  Ledger& ledger_;
  std::deque<Load> loads_;  // oldest first
};

}  // namespace waggle::coord
