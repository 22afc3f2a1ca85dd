#pragma once

// Lets the idle change streams of a swarm share one request to the coordinator. One of the waiting
// streams awaits the next commit, polls with its own permissions, and wakes those that may have
// something to fetch. Each stream fetches its records itself, so nothing passes from one caller to
// another. Thread-safe.

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <utility>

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
  // A stream's way to the coordinator.
  struct Source {
    // Returns once the head is not that revision, or after that time. False if it could not wait.
    std::function<bool(Revision, Millis)> await_commit;
    std::function<Result<Changes>(const Cursor& since, const std::string& prefix)> poll;
    std::function<bool()> is_gone;
  };

  // Returns once the reader should fetch, at the deadline, or when `is_gone` is true after an
  // interrupt of the fiber. Asks the coordinator while it is this reader's turn.
  void wait(const SwarmId& swarm, Reader& reader, Instant deadline, const Source& source);
  // Makes every reader fetch once the coordinator has had time to apply the new rules.
  void on_rules_changed();

 private:
  struct Waiter;
  struct Group {
    std::list<Waiter*> waiters;
    Waiter* poller = nullptr;
    Instant next_poll;
    Cursor awaited;  // while the poller waits for a commit after it

    // The oldest cursor and the longest common prefix of the readers that are not due.
    [[nodiscard]] std::pair<Cursor, std::string> common_range() const;
  };

  // Unlocks while it polls.
  void poll_for(Group& group, const Source& source) WAGGLE_REQUIRES(mutex_);

  Mutex mutex_;  // also guards the readers that wait
  std::map<SwarmId, Group> groups_ WAGGLE_GUARDED_BY(mutex_);
  // Each fetch delays the next poll a little, so that many streams of a busy swarm fetch in
  // batches.
  std::int64_t paced_until_micros_ WAGGLE_GUARDED_BY(mutex_) = 0;
  Instant rules_apply_at_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
