#pragma once

// Deletes durable keys whose time to live has passed, in batches so that other work continues. An
// object with several keys expires whole. A claimed one stays until its claim ends.

#include "coordinator/admission/commit_gate.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

class KeyExpiry final : public SwarmService {
 public:
  KeyExpiry(StepContext& step, Ledger& ledger, const CommitGate& gate)
      : step_(step), ledger_(ledger), gate_(gate) {}

  Instant next_wake() const override;
  void tick() override;
  void sweep() override;

 private:
  void expire_batch();
  [[nodiscard]] RecordPtr tombstone(const Key& key, std::int64_t ttl_millis) const;

  StepContext& step_;
  Ledger& ledger_;
  const CommitGate& gate_;
  // While a backlog is being worked off: where the last batch stopped, and when the next one runs.
  SwarmState::End expired_through_;
  Instant next_batch_ = Instant::never();
};

}  // namespace waggle::coord
