#pragma once

// Opens proposals, counts their votes, and applies the writes of those that are approved. Proposals
// and votes are records under "~proposal/" and "~vote/".

#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/proposal_rules.h"
#include "coordinator/admission/write_rules.h"
#include "coordinator/presence/presence_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

// True if the voter is in the electorate and has not voted.
[[nodiscard]] bool awaits_vote(const Proposal& proposal, const AgentId& voter);

class ProposalService final : public SwarmService, public KeyspaceHandler {
 public:
  ProposalService(StepContext& step, Ledger& ledger, AccessControl& access,
                  const PresenceService& presence, const WriteRules& rules,
                  const ProposalRules& checks)
      : step_(step),
        ledger_(ledger),
        access_(access),
        presence_(presence),
        rules_(rules),
        checks_(checks) {}

  [[nodiscard]] std::size_t open_count() const { return open_.size(); }
  [[nodiscard]] bool is_open(const std::string& id) const { return open_.contains(id); }
  [[nodiscard]] std::vector<const Proposal*> open_proposals() const;
  [[nodiscard]] const std::deque<std::string>& closed() const { return closed_; }
  // The keys of the open proposals on which the agent may vote and has not voted.
  [[nodiscard]] std::vector<Key> awaiting_vote_of(const AgentId& agent) const;

  [[nodiscard]] bool owns(std::string_view key) const override { return is_decision_key(key); }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;
  // Cancels the open proposals that would write the key, and erases its values from all proposals.
  std::vector<Key> on_purged(const Key& key) override;

  void restore() override;
  Instant next_wake() const override;
  void tick() override;
  void on_space_changed() override;
  void on_clear() override;

 private:
  struct OpenProposal {
    OpenProposal(Proposal opened, Instant deadline);
    Proposal proposal;
    Instant closes;
    BallotSums sums;
    std::string terms;  // what a signed vote must refer to; empty if votes are unsigned
  };
  using Proposals = std::map<std::string, OpenProposal>;

  [[nodiscard]] Outcome propose(const Session& session, const Mutation& mutation,
                                std::string_view id, const Author& author);
  [[nodiscard]] Outcome cancel(const Session& session, const Entry& entry, std::string_view id,
                               const Author& author);
  [[nodiscard]] Outcome vote(const Session& session, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome cast_vote(Proposals::iterator open, const Voter& voter,
                                  const Register& value, const Entry& entry, const Author& author);
  // The agent signed two different votes. Both are published as evidence, and neither counts.
  [[nodiscard]] Outcome record_equivocation(OpenProposal& open, const Record& cast,
                                            const Entry& entry, const Author& author);
  // Notes the vote in the closed proposal, once per agent, without changing the result.
  void record_late_vote(const AgentId& agent, const Record& closed, const std::string& id);
  static void count_vote(OpenProposal& open, const AgentId& agent, const Voter& voter,
                         const Register& vote);
  [[nodiscard]] BallotState decide_ballot(const OpenProposal& open, bool timed_out) const;
  void close_if_decided(Proposals::iterator open, bool timed_out);
  // Appends the result, the approved writes and the deletion of the votes to `changes`. Returns the
  // permit for the writes. Invalidates `open`.
  Permit close(Proposals::iterator open, BallotState state, std::vector<Change>& changes);

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  const PresenceService& presence_;
  const WriteRules& rules_;
  const ProposalRules& checks_;
  Proposals open_;
  std::deque<std::string> closed_;  // retained proposals, oldest first
  // Late votes already recorded, by proposal. An empty agent means that its list is full.
  std::set<std::pair<std::string, AgentId>> late_voters_;
};

}  // namespace waggle::coord
