#pragma once

// Turns the changes of a member's own subscription to proposals into "proposal" events.

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "gateway/namespace.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/event.h"

namespace waggle::gateway::http {

class ProposalNotices {
 public:
  explicit ProposalNotices(AgentId agent) : agent_(std::move(agent)) {}

  [[nodiscard]] static KeySubscription subscription();

  // Returns an event for each proposal that has opened with the agent in its electorate.
  [[nodiscard]] std::vector<Json> on_change(const StateChanged& changed);

  // These keep track of what the application has subscribed to.
  void on_subscribe(const KeySubscription& added);
  void on_listed(const SubscriptionsListed& listed);
  // Removes from a "change" event the proposals that the application did not subscribe to. Returns
  // null if nothing is left.
  [[nodiscard]] Json filter(Json event) const;

 private:
  const AgentId agent_;
  std::set<std::string> announced_;  // ids of open proposals
  std::vector<std::string> patterns_;
};

}  // namespace waggle::gateway::http
