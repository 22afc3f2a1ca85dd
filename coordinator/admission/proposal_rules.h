#pragma once

// Decides who votes on a new proposal, and whether the policies and access rules let it open.

#include <optional>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/read_filter.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/members.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

class ProposalRules {
 public:
  ProposalRules(StepContext& step, const Ledger& ledger, const Members& members,
                const AccessControl& access, const ReadFilter& filter)
      : step_(step), ledger_(ledger), members_(members), access_(access), filter_(filter) {}

  // Fills in the electorate. Returns a refusal if the proposal cannot open.
  [[nodiscard]] std::optional<Outcome> admit(const Key& key, Proposal& proposal,
                                             const std::set<AgentId>& in_area) const;
  // Returns a refusal if the proposer may not read a dependency, or if one does not hold.
  [[nodiscard]] std::optional<Outcome> admit_dependencies(const Session& proposer, Epoch written_in,
                                                          const Proposal& proposal) const;
  // Whether they still hold. The text reveals no version, because everybody may read it.
  [[nodiscard]] Violation recheck_dependencies(const Proposal& proposal) const;
  // Whether the proposal's terms are those that the policies of its keys require.
  [[nodiscard]] Violation check_policy(const Proposal& proposal) const;

 private:
  // Unless voters are named, they are the agents with the given roles, or else the roster.
  [[nodiscard]] Status resolve_electorate(Proposal& proposal) const;
  [[nodiscard]] Violation check_visibility(const Proposal& proposal) const;
  [[nodiscard]] Violation check_algorithm_exists(const Proposal& proposal) const;

  StepContext& step_;
  const Ledger& ledger_;
  const Members& members_;
  const AccessControl& access_;
  const ReadFilter& filter_;
};

}  // namespace waggle::coord
