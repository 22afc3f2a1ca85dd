#pragma once

// Checks a write when it arrives: the sender's permissions, signatures and token, and an early pass
// through the commit gate, so that a write which could never commit is not parked, voted on or
// merged. The rules of a key itself belong in CommitGate.

#include <cstdint>
#include <expected>
#include <optional>
#include <vector>

#include "consensus/proposed_write.h"
#include "coordinator/admission/access_control.h"
#include "coordinator/admission/commit_gate.h"
#include "coordinator/admission/read_filter.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "features/claims/claims.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/rounds/offer.h"

namespace waggle {
struct Answer;
}

namespace waggle::coord {

// The agent whose key quota a session uses. The coordinator's own process has none.
[[nodiscard]] const AgentId* payer_of(const Session& session);

class WriteRules {
 public:
  WriteRules(StepContext& step, const Ledger& ledger, AccessControl& access,
             const ReadFilter& filter, const Claims& claims, const CommitGate& gate)
      : step_(step),
        ledger_(ledger),
        access_(access),
        filter_(filter),
        claims_(claims),
        gate_(gate) {}

  [[nodiscard]] std::optional<Outcome> check_submit(const Session& session,
                                                    const Mutation& mutation) const;

  // Writes attached to a proposal or a task report. They are authorized when the document arrives,
  // and admitted when they take effect.
  [[nodiscard]] std::optional<Outcome> authorize_attached(
      const Session& session, Origin origin, const Key& document,
      const std::vector<ProposedWrite>& writes) const;
  [[nodiscard]] std::expected<Permit, WriteRefusal> admit_attached(
      const Attempt& attempt, const std::vector<ProposedWrite>& writes) const;

  // The schema against which check_offer() checks this answer, or null.
  [[nodiscard]] const JsonSchema* schema_of(const Answer& answer) const;
  // `new_keys` counts the keys that the session's earlier offers in this answer would create.
  [[nodiscard]] std::optional<WriteRefusal> check_offer(const Session& session,
                                                        const Answer& answer,
                                                        std::uint64_t& new_keys) const;

  [[nodiscard]] std::optional<WriteRefusal> check_ephemeral(const Session& session,
                                                            const EphemeralEntry& entry,
                                                            const Record* current) const;
  [[nodiscard]] SwarmMark swarm_mark() const;

 private:
  [[nodiscard]] std::optional<Outcome> check_permissions(const Session& session,
                                                         const Mutation& mutation) const;
  [[nodiscard]] std::optional<Outcome> check_signatures(const Session& session,
                                                        const Mutation& mutation) const;
  [[nodiscard]] bool may_write_for(const TaskAttempt& attempt) const;
  [[nodiscard]] std::optional<WriteRefusal> check_entries(const Mutation& mutation) const;
  [[nodiscard]] std::optional<WriteRefusal> check_precondition(const ProposedWrite& write) const;
  [[nodiscard]] Violation check_quota(const Session& session, std::uint64_t new_keys) const;
  [[nodiscard]] bool is_new(const Key& key) const;

  StepContext& step_;
  const Ledger& ledger_;
  AccessControl& access_;
  const ReadFilter& filter_;
  const Claims& claims_;
  const CommitGate& gate_;
};

}  // namespace waggle::coord
