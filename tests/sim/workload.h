#pragma once

// What applications ask of their agents: writes of every kind, conditional ones from what the view
// shows, groups, offers, synchronisations, reads. Drawn at random.
//
// One thread.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "agent/agent.h"
#include "base/prng.h"
#include "coordinator/agent_limits.h"
#include "protocol/calls/writes.h"
#include "protocol/event.h"
#include "protocol/sessions/access.h"
#include "protocol/writes/conflict.h"
#include "resolver/policy.h"
#include "tests/sim/checkers.h"
#include "tests/sim/plan.h"

namespace waggle::sim {

// `k/` keeps, `q/` needs a quorum; `fww/`, `json/` (merges, else parks), `lines/` (merges, else the
// later one), `person/` (parks), `aged/` (parks for a while) and `near/` (the later one, else
// parks) are registers under the strategies, `brief/` lives for a while; `here/` and, for a
// while, `soon/` are ephemeral; everything else is the default. With Plan::detached, one key of
// each family that does not merge is detached.
[[nodiscard]] Policies policies_of_the_world(const Plan& plan);
// The large value that an agent has queued under that id.
[[nodiscard]] std::string queued_value(std::uint64_t id);
// Everybody may everything, but for reading `#`, which is for the agents with an even number.
[[nodiscard]] AccessRulesPtr access_of_the_world();
[[nodiscard]] AgentLimits limits_of_the_world(const Plan& plan);

class Workload {
 public:
  Workload(Prng& random, const Plan& plan) : random_(random), plan_(plan) {}

  // Writes still lack their request and their id. An observer's are to be refused.
  [[nodiscard]] Command next(const Agent& agent, const AgentId& id, bool observes);
  [[nodiscard]] ClaimCommand take_task();
  [[nodiscard]] std::vector<Entry> client_entries();
  [[nodiscard]] Entry put_on(const Agent& agent, const Key& key);
  // By whoever comes to it. REQUIRES: one waits.
  [[nodiscard]] Entry settlement(const std::vector<ParkedConflict>& waiting);

 private:
  // A register that all write, and the counter of which it is known what each write did.
  [[nodiscard]] WriteCommand of_two_keys(const AgentId& id);
  [[nodiscard]] static UpdateCommand append(const std::string& text);
  [[nodiscard]] EphemeralCommand ephemeral(const AgentId& id);
  [[nodiscard]] ClaimCommand claim(const Agent& agent);
  [[nodiscard]] Entry decision(const Agent& agent, const AgentId& id);
  [[nodiscard]] std::string proposal();
  [[nodiscard]] WriteCommand setting();
  [[nodiscard]] Command task(const Agent& agent);
  [[nodiscard]] std::string task_document(const std::string& id, const std::vector<Change>& seen);
  [[nodiscard]] WriteCommand cancellation(const Key& task);
  [[nodiscard]] Command tree_work(const Agent& agent, const AgentId& id);
  [[nodiscard]] Command work_on(const std::string& key);
  [[nodiscard]] WriteCommand write(const Agent& agent, const AgentId& id);
  [[nodiscard]] Command detached_call(const Agent& agent);
  [[nodiscard]] Key register_key();
  // Often one where several must agree: by chance they hardly ever would.
  [[nodiscard]] Key key_of_round();
  [[nodiscard]] std::string value();
  // A put that fits the key: of JSON and lines one that differs in few places from what is seen.
  [[nodiscard]] PutOp put(const Agent& agent, const Key& key);
  [[nodiscard]] std::vector<std::string> elements();

  Prng& random_;
  const Plan& plan_;
  std::uint64_t values_ = 0;
  std::uint64_t large_values_ = 0;
  std::map<AgentId, std::vector<TaskAttempt>> attempts_;  // the latest of each agent
};

}  // namespace waggle::sim
