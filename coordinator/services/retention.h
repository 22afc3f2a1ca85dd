#pragma once

// Purges old tombstones and writer records, periodically or on request. This raises the floor: the
// oldest revision from which a reader can catch up without a snapshot.
//
// CRDT values drop their history up to the floor, so it must rise even if no key is deleted. The
// swarm's row therefore keeps a few samples of the head by wall time, which also survive a restart.

#include <cstdint>
#include <optional>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

class Retention final : public SwarmService {
 public:
  Retention(StepContext& step, Ledger& ledger, AccessControl& access)
      : step_(step), ledger_(ledger), access_(access) {}

  void compact(const Session& session, const CompactRequest& request, CompactResult& result);
  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void sweep() override;
  void on_commit(const Commit& commit) override;

 private:
  // Purges some of the oldest tombstones beyond the budget, and those up to `floor`.
  void purge_tombstones(std::uint64_t budget, Revision floor);
  // The wall time at the first call plus the monotonic time since, so that it never jumps.
  [[nodiscard]] std::int64_t steady_wall_millis();
  // Records the current head if a sample is due. Returns true if it did.
  bool sample_head();
  // A head that is older than the retention period, or 0.
  [[nodiscard]] Revision aged_head();

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  std::optional<std::int64_t> wall_offset_millis_;
};

}  // namespace waggle::coord
