#pragma once

// The gateway keeps copies of values: responses, long MCP results and the events of members. A copy
// may be given out only while the stamp that it was made under is current. Thread-safe.

#include <cstdint>
#include <map>
#include <utility>

#include "base/ids.h"
#include "base/mutex.h"
#include "gateway/namespace.h"
#include "protocol/sessions/access.h"

namespace waggle::gateway::http {

struct CopyStamp {
  bool operator==(const CopyStamp&) const = default;

  std::uint64_t purges = 0;  // in the swarm
  std::uint64_t view = 0;    // identifies the keys that the reader may read
};

class CopyStamps {
 public:
  // Call after the coordinator has got the rules. Null allows everything.
  void set_rules(AccessRulesPtr rules);
  void note_purge(const SwarmId& swarm);
  [[nodiscard]] CopyStamp current(const SwarmId& swarm, const AgentId& reader);

 private:
  Mutex mutex_;
  AccessRulesPtr rules_ WAGGLE_GUARDED_BY(mutex_);
  std::map<SwarmId, std::uint64_t> purges_ WAGGLE_GUARDED_BY(mutex_);
  std::map<std::pair<SwarmId, AgentId>, std::uint64_t> views_ WAGGLE_GUARDED_BY(mutex_);  // a cache
};

}  // namespace waggle::gateway::http
