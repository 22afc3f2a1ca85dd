#pragma once

// A swarm's recent past, for `waggle why` and the dashboard: when work last progressed, how long it
// usually takes, and who is being refused. Nothing here is stored. Times are Unix milliseconds, and
// 0 means "not since the coordinator started".

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/state/swarm_service.h"
#include "coordinator/tasks/task_table.h"

namespace waggle::coord {

class Activity final : public SwarmService {
 public:
  // The grants of a held claim, or of a task that has not ended.
  struct Run {
    std::string kind;
    bool held = false;
    bool released = false;  // the duration of a claim that expires is not a usual one
    std::int64_t started = 0;
    std::int64_t first_started = 0;
    std::uint32_t starts = 0;       // since its last checkpoint
    std::optional<Claim> repeated;  // its latest grant, from the second on
  };
  // An agent's latest refusals, which all had the same code.
  struct Refusals {
    Error error;
    std::string key;
    std::int64_t first = 0;
    std::int64_t last = 0;
    std::int64_t count = 0;
  };
  struct Sample {
    Millis uptime;
    Revision revision;
    std::uint64_t max_lag = 0;
  };

  Activity(StepContext& step, const Ledger& ledger, const Claims& claims, const TaskTable& tasks)
      : step_(step), ledger_(ledger), claims_(claims), tasks_(tasks) {}

  // Call it before the end of the claim is committed.
  void on_released(const Claim& claim);
  // These take the result of a write, or of a request for a claim.
  void on_accepted(const Session& session);
  void on_refused(const Session& session, std::string_view key, const Error& error);

  [[nodiscard]] std::int64_t last_commit() const { return last_commit_; }
  // When a task was last completed, or stored a checkpoint.
  [[nodiscard]] std::int64_t last_progress() const { return last_progress_; }
  [[nodiscard]] std::int64_t last_accepted(const AgentId& agent) const;
  // The longest recent time for which this claim, or a completed task like it, was held.
  [[nodiscard]] std::optional<std::int64_t> usual_millis(std::string_view pattern) const;
  [[nodiscard]] const std::map<std::string, Run, std::less<>>& runs() const { return runs_; }
  [[nodiscard]] const std::map<AgentId, Refusals>& refusals() const { return refusals_; }
  [[nodiscard]] const std::deque<Sample>& samples() const { return samples_; }

  void restore() override;
  void on_commit(const Commit& commit) override;
  void on_clear() override;
  void sweep() override;

 private:
  // Tasks are alike if they have the same group and needs.
  [[nodiscard]] std::string kind_of(std::string_view pattern) const;
  void on_claim_changed(std::string_view pattern, const Record& record);
  void end_run(std::string_view pattern, bool completed);

  StepContext& step_;
  const Ledger& ledger_;
  const Claims& claims_;
  const TaskTable& tasks_;
  std::int64_t last_commit_ = 0;
  std::int64_t last_progress_ = 0;
  std::map<std::string, Run, std::less<>> runs_;      // by the pattern of the claim
  std::map<std::string, std::int64_t> usual_millis_;  // by kind
  std::map<AgentId, std::int64_t> accepted_;
  std::map<AgentId, Refusals> refusals_;
  std::deque<Sample> samples_;  // oldest first
};

}  // namespace waggle::coord
