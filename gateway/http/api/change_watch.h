#pragma once

// Lets the idle change streams of a swarm share one poll of the coordinator. One of the waiting
// streams polls, with its own permissions, and wakes those that may have something to fetch. Each
// stream fetches its records itself, so nothing passes from one caller to another. Thread-safe.

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>

#include "base/mutex.h"
#include "base/status.h"
#include "base/time.h"
#include "gateway/namespace.h"
#include "protocol/messages/updates.h"

namespace waggle::gateway::http {

class ChangeWatch {
 public:
  // What a stream has fetched.
  struct Reader {
    std::string prefix;
    Cursor cursor;           // wait() advances it past commits that do not concern the reader
    std::uint64_t view = 0;  // see Welcome::view
    bool swarm_exists = false;
    Instant fetched_at;
  };
  struct Changes {
    DeltaChunk chunk;
    std::uint64_t view = 0;  // under which they were read
  };
  using Poll = std::function<Result<Changes>(const Cursor& since, const std::string& prefix)>;

  // Returns once the reader should fetch, at the deadline, or when `is_gone` is true after an
  // interrupt of the fiber. Calls `poll` while it is this reader's turn.
  void wait(const SwarmId& swarm, Reader& reader, Instant deadline, const Poll& poll,
            const std::function<bool()>& is_gone);
  // Makes every reader fetch once the coordinator has had time to apply the new rules.
  void on_rules_changed();

 private:
  struct Waiter;
  struct Group {
    std::list<Waiter*> waiters;
    Waiter* poller = nullptr;
    Instant next_poll;
  };

  // Unlocks while it polls.
  void poll_for(Group& group, const Poll& poll) WAGGLE_REQUIRES(mutex_);

  Mutex mutex_;  // also guards the readers that wait
  std::map<SwarmId, Group> groups_ WAGGLE_GUARDED_BY(mutex_);
  Instant rules_apply_at_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
