#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"

// An agent without kFeatureTeams could not decode some values (crdt/extensions.h), nor one without
// kFeatureDetachedValues a large value. It would stop following the swarm without saying why. So
// such an agent and such a value exclude each other, and whichever comes second is refused.
namespace waggle::coord {

// For a write of a value that needs the feature.
[[nodiscard]] Violation check_no_older_agent(StepContext& step, const SwarmId& swarm,
                                             const Key& key, std::uint64_t feature);

// For a read by a session without kFeatureTeams; a client has passed no check when it connected.
// A reader that `copies` values would write a decimal counter back as a register.
[[nodiscard]] Violation check_older_reader(const Session& session,
                                           const std::vector<Change>& changes, bool copies);

class OlderAgents {
 public:
  explicit OlderAgents(const Ledger& ledger) : ledger_(ledger) {}

  // For an older agent's hello, it reads the keys that have changed since the last one.
  [[nodiscard]] Violation check_can_join(const Rights& rights, std::uint64_t features);

 private:
  const Ledger& ledger_;
  Revision scanned_;
  std::map<Key, std::uint64_t> unreadable_;  // without that feature, as of scanned_
};

}  // namespace waggle::coord
