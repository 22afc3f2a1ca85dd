#pragma once

// Handles the administrative requests on a whole swarm: compaction and deletion.

#include <cstdint>

#include "coordinator/membership.h"
#include "coordinator/rounds/round_service.h"

namespace waggle::coord {

class SwarmAdmin {
 public:
  SwarmAdmin(StepContext& step, AccessControl& access, SwarmMap& swarms, const RoundService& rounds,
             Membership& membership)
      : step_(step), access_(access), swarms_(swarms), rounds_(rounds), membership_(membership) {}

  void on_compact(const Session& session, const CompactRequest& request);
  void on_delete(Session& session, const DeleteSwarmRequest& request);
  // Deletes the swarms that were only observed, once their last observer has left.
  void delete_unused();

 private:
  // Returns the number of keys deleted.
  [[nodiscard]] Result<std::uint64_t> delete_swarm(const Session& session, bool force);

  StepContext& step_;
  AccessControl& access_;
  SwarmMap& swarms_;
  const RoundService& rounds_;
  Membership& membership_;
};

}  // namespace waggle::coord
