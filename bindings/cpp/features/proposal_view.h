#pragma once

// A proposal's record as the public API shows it, and the answering of proposals by a callback.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <waggle/agent.h>
#include <waggle/consensus.h>

#include "crdt/value.h"
#include "runtime/agent/handler_pool.h"

namespace waggle {

// Nothing: it is no proposal, or there is none.
[[nodiscard]] std::optional<ProposalView> view_of(const StateItem& item);

// As the value of the vote's key: JSON, or the text "abstain".
[[nodiscard]] Register choice_value(const std::vector<std::string>& options);

// Asks the application once about each open proposal on which its agent may vote.
class ProposalAnswers {
 public:
  using OnProposal = std::function<std::optional<Vote>(const ProposalView&)>;
  using OnChoice = std::function<std::optional<std::vector<std::string>>(const ProposalView&)>;
  using OnWarning = std::function<void(const std::string&)>;
  // Any may be empty.
  ProposalAnswers(std::string agent, OnProposal on_proposal, OnChoice on_choice,
                  OnWarning on_warning)
      : self_(std::move(agent)),
        handlers_(std::make_shared<const Handlers>(
            Handlers{std::move(on_proposal), std::move(on_choice)})),
        on_warning_(std::move(on_warning)) {}
  // Null: there is none yet, so nothing can be answered.
  void set_agent(SwarmAgent* agent) { agent_ = agent; }
  // Call it on the agent's thread.
  void look(const StateChange& change);
  // Its stop() ends the use of the agent.
  [[nodiscard]] HandlerPool& calls() { return calls_; }

 private:
  struct Handlers {
    OnProposal on_proposal;
    OnChoice on_choice;
    [[nodiscard]] std::optional<Register> vote_on(const ProposalView& proposal) const;
  };
  void ask(SwarmAgent& agent, ProposalView proposal, std::size_t bytes);

  const std::string self_;
  const std::shared_ptr<const Handlers> handlers_;  // an abandoned call keeps them alive
  const OnWarning on_warning_;
  std::atomic<SwarmAgent*> agent_{nullptr};
  std::set<std::string> asked_;  // the keys of open proposals
  HandlerPool calls_{HandlerPool::Limits{}};
};

}  // namespace waggle
