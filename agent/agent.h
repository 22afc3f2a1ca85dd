#pragma once

// An agent's core: it keeps a replica of the swarm, carries writes to the coordinator exactly once,
// and answers sync rounds. It is a deterministic state machine (protocol/event.h).
//
// This class only routes events. The work is done by the components that agent.cc lists, and
// docs/internals/architecture.md describes them.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "agent/claims/own_claims.h"
#include "agent/ephemeral/ephemeral_copy.h"
#include "agent/following/replica.h"
#include "agent/following/subscriptions.h"
#include "agent/options.h"
#include "agent/writing/outbox.h"
#include "base/ids.h"
#include "base/prng.h"
#include "memory/commit_store.h"
#include "protocol/calls/link.h"
#include "protocol/event.h"

namespace waggle {

struct KeptRefusal;
namespace agent_core {
class ReceivedVersions;
}
class Agent final : public Core {
 public:
  // `records` has those that the store has passed on instead of listing them.
  Agent(AgentOptions options, AgentState recovered, Replica records = {});
  ~Agent() override;

  void step(const Event& event, const Now& now, Actions& actions) override;
  void finish(const Now& now, Actions& actions) override;
  void express(const Now& now, ExpressActions& actions) override;
  [[nodiscard]] bool full() const override { return false; }

  [[nodiscard]] Link link() const;
  [[nodiscard]] SessionId session() const;  // 0: none
  [[nodiscard]] const Replica& replica() const;
  [[nodiscard]] const Outbox& outbox() const;
  // The view of one key: committed, with the own writes on top. Null: absent. A record that is not
  // committed yet has the version of the one below it.
  [[nodiscard]] RecordPtr view(const Key& key) const;
  // Every live key of the view that matches the glob, in order.
  [[nodiscard]] std::vector<Change> view_all(std::string_view glob) const;
  [[nodiscard]] const EphemeralCopy& ephemeral_copy() const;
  [[nodiscard]] std::vector<KeptRefusal> kept_refusals() const;
  [[nodiscard]] const agent_core::ReceivedVersions& received() const;
  [[nodiscard]] const OwnClaims& claims() const;
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counters() const;
  [[nodiscard]] bool caught_up() const;
  // Null for a full replica.
  [[nodiscard]] const Subscriptions* subscriptions() const;
  void check_invariants() const;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
