#pragma once

// The permissions, policies and quotas that a write must satisfy. Writes arrive in four ways, each
// with its own entry points below. A new rule must be added to all four.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/claims.h"
#include "consensus/proposed_write.h"
#include "coordinator/admission/access_control.h"
#include "coordinator/admission/read_filter.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

struct WriteRefusal {
  Code code;
  Reason reason;
  std::string text;
};

// For error messages.
[[nodiscard]] std::string describe_holder(const Claim& claim, Millis remaining);
[[nodiscard]] std::string join_names(const std::set<AgentId>& agents);

class WriteRules {
 public:
  WriteRules(StepContext& step, const Ledger& ledger, AccessControl& access,
             const ReadFilter& filter, const Claims& claims)
      : step_(step), ledger_(ledger), access_(access), filter_(filter), claims_(claims) {}

  // 1. Submitted mutations. KeyWriter checks class, size and quota as it resolves each entry.
  [[nodiscard]] std::optional<Outcome> check_submit(const Session& session,
                                                    const Mutation& mutation) const;
  [[nodiscard]] Violation check_class(const Entry& entry, const Record* current) const;

  // 2. Writes attached to a proposal or a task report. They are authorized when the document
  // arrives, and checked against the state when they take effect.
  [[nodiscard]] std::optional<Outcome> authorize_attached(
      const Session& session, const Key& document, const std::vector<ProposedWrite>& writes) const;
  [[nodiscard]] Violation check_approved_writes(const AgentId& proposer,
                                                const std::vector<ProposedWrite>& writes) const;
  [[nodiscard]] std::optional<Outcome> check_task_writes(
      const Key& key, const std::vector<ProposedWrite>& writes) const;

  // 3. Offers in a sync round.
  [[nodiscard]] std::optional<WriteRefusal> check_offer(const Session& session,
                                                        const Answer& answer) const;

  // 4. Ephemeral writes.
  [[nodiscard]] std::optional<WriteRefusal> check_ephemeral(const Session& session,
                                                            const EphemeralEntry& entry) const;

  // Quotas.
  [[nodiscard]] Violation check_key_quota(const Session& session, std::uint64_t new_keys) const;
  [[nodiscard]] Violation check_size(const Key& key, const Register* value) const;
  [[nodiscard]] std::string too_large_text(const Key& key, std::size_t bytes) const;

 private:
  [[nodiscard]] std::optional<WriteRefusal> check_attached_policy(const ProposedWrite& write) const;
  [[nodiscard]] std::optional<WriteRefusal> check_applicable(
      const std::vector<ProposedWrite>& writes) const;
  [[nodiscard]] std::uint64_t count_new_keys(const std::vector<ProposedWrite>& writes) const;
  [[nodiscard]] Violation check_key_quota(const AgentId& agent, std::uint64_t new_keys) const;
  [[nodiscard]] std::optional<Outcome> check_permissions(const Session& session,
                                                         const Mutation& mutation) const;
  [[nodiscard]] std::optional<Outcome> check_signatures(const Session& session,
                                                        const Mutation& mutation) const;
  [[nodiscard]] Violation check_sealing(const Key& key, ContentType content) const;
  [[nodiscard]] std::optional<Outcome> check_sealing(const Mutation& mutation) const;
  [[nodiscard]] std::optional<Outcome> check_fence(const Mutation& mutation) const;
  [[nodiscard]] Violation check_claim(std::string_view key, FenceToken token) const;
  [[nodiscard]] Violation check_proposal_required(std::string_view key) const;
  [[nodiscard]] std::optional<WriteRefusal> check_precondition(const ProposedWrite& write) const;

  StepContext& step_;
  const Ledger& ledger_;
  AccessControl& access_;
  const ReadFilter& filter_;
  const Claims& claims_;
};

}  // namespace waggle::coord
