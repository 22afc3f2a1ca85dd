#pragma once

// Remembers what the senders of claim requests have said about themselves, for `waggle why`. A
// sender is forgotten soon after it has stopped asking and holds no claim, unless it is a
// connected worker.

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/state/step_context.h"
#include "coordinator/state/swarm_service.h"
#include "features/claims/claims.h"
#include "protocol/messages/claims.h"

namespace waggle::coord {

// The tasks that a worker has asked for.
struct TaskDemand {
  std::string pattern;
  std::vector<std::string> can;
  [[nodiscard]] bool can_do(const std::set<std::string>& needs) const;
  [[nodiscard]] bool suits(std::string_view id, const std::set<std::string>& needs) const;
  friend auto operator<=>(const TaskDemand&, const TaskDemand&) = default;
};

struct ClaimantNotes {
  std::vector<TaskDemand> demands;  // the latest few
  std::string label;                // of its latest request for a task
  FenceToken enclosing;             // it runs as the command of this claim
  bool attended = false;            // see ClaimRequest::attended
  bool draining = false;            // see ClaimRequest::draining
  std::optional<Instant> renewed;   // one of its claims, by whichever session
  bool renews_often = false;        // it has renewed twice within a few seconds
  Instant asked;
  Instant worked;               // it last asked for a task, or was seen holding one
  Instant active;               // it last asked, or was seen holding a claim
  std::optional<Instant> lost;  // last heard before its connection closed; it has not asked since
};

class Claimants final : public SwarmService {
 public:
  Claimants(StepContext& step, SwarmId swarm, const Claims& claims)
      : step_(step), swarm_(std::move(swarm)), claims_(claims) {}

  void on_request(const Session& session, const ClaimRequest& request);
  void on_connection_lost(const Session& session);
  // Sends a message to the holders that should be connected, because the transport notices a closed
  // connection only when it sends.
  void probe_holders();

  // Null if it has not asked since the coordinator started.
  [[nodiscard]] const ClaimantNotes* find(const Claimant& claimant) const;
  [[nodiscard]] const std::map<Claimant, ClaimantNotes>& all() const { return notes_; }
  [[nodiscard]] bool is_attended(const Claimant& claimant) const;
  // ClaimantNotes::worked, or the last heartbeat of a worker that waits in line.
  [[nodiscard]] Instant last_worked(const Claimant& claimant, const ClaimantNotes& notes) const;
  [[nodiscard]] bool is_gone(const Claimant& claimant, const ClaimantNotes& notes) const;

  void sweep() override;

 private:
  void note_renewal(FenceToken token);
  void probe(const std::set<Claimant>& holders);

  StepContext& step_;
  SwarmId swarm_;
  const Claims& claims_;
  std::map<Claimant, ClaimantNotes> notes_;
  Instant next_scan_;
  Instant next_probe_;
};

}  // namespace waggle::coord
