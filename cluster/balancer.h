#pragma once

// Decides which shards should change hands. Every node computes the same plan from the same view,
// and carries out the moves of the shards that it owns.

#include <cstdint>
#include <map>
#include <string>

#include "cluster/view.h"

namespace waggle::cluster {

// Maps shards to their next owners. Shards leave draining or troubled nodes at once. Otherwise one
// shard moves at a time, until the nodes' shard counts differ by at most one.
[[nodiscard]] std::map<std::int64_t, std::string> plan_moves(const ClusterView& view);

// A node counts as alive for a lease after its last report. So that no shard is handed to one that
// has just died, a move waits until its target has reported again.
class MoveConfirmer {
 public:
  // Takes the plan for each view in turn, and returns the moves that may be carried out.
  [[nodiscard]] std::map<std::int64_t, std::string> confirm(
      const ClusterView& view, const std::map<std::int64_t, std::string>& plan);

 private:
  std::map<std::string, std::int64_t> reports_;  // of the targets in the previous plan
};

}  // namespace waggle::cluster
