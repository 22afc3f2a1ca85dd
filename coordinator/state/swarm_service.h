#pragma once

// The hooks through which a swarm drives its services. Each hook is called on every service, in the
// order of Swarm::services; a service overrides the ones it needs.

#include <string_view>
#include <vector>

#include "coordinator/state/sessions.h"
#include "crdt/rules/author.h"
#include "protocol/messages/updates.h"
#include "protocol/writes/mutation.h"

namespace waggle::coord {

struct Commit {
  Revision revision;
  RoundId round;  // set if a sync round made the commit
  bool cleared = false;
  std::vector<Change> changes;
  Applied by;  // the mutation that made the commit, if any
};

class SwarmService {
 public:
  SwarmService() = default;
  SwarmService(const SwarmService&) = delete;
  SwarmService& operator=(const SwarmService&) = delete;
  virtual ~SwarmService() = default;

  // Rebuilds in-memory state from the ledger, before the swarm handles its first event.
  virtual void restore() {}

  // When tick() is next needed. It may also be called earlier.
  [[nodiscard]] virtual Instant next_wake() const { return Instant::never(); }
  virtual void tick() {}
  // Housekeeping: once a second, or once a minute while nobody is connected.
  virtual void sweep() {}
  // The process was paused. That time must not count against any lease.
  virtual void on_stall(Millis /*duration*/) {}
  // The store became read-only, or writable again.
  virtual void on_space_changed() {}
  // The set of keys that everyone may read may have changed.
  virtual void on_access_changed() {}

  // For members only.
  virtual void on_session_opened(const Session& /*session*/) {}
  // For members and observers. `successor` is the session that now has the agent's id, or null.
  virtual void on_session_ended(const Session& /*ended*/, const Session* /*successor*/) {}

  // The session no longer waits for the answer to that request. With request 0, its peer is gone.
  virtual void on_withdrawn(const Session& /*session*/, RequestId /*request*/) {}

  // Called after each commit, including a clear. May add rows, but must not commit.
  virtual void on_commit(const Commit& /*commit*/) {}
  // Called just before all keys are deleted.
  virtual void on_clear() {}
  // Sends what the group has accumulated, after its commits have been broadcast.
  virtual void flush() {}

  // Expensive; for tests and the simulator.
  virtual void check_invariants() const {}
};

// Handles single-entry mutations of the keys under a reserved prefix, in place of the resolver.
class KeyspaceHandler {
 public:
  virtual ~KeyspaceHandler() = default;
  [[nodiscard]] virtual bool owns(std::string_view key) const = 0;
  [[nodiscard]] virtual Outcome apply(const Session& session, const Mutation& mutation,
                                      const Author& author) = 0;
  // Called with the final refusal of a write to one of its keys, wherever that arose. May commit.
  virtual void on_refused(const Session& /*session*/, const Mutation& /*mutation*/,
                          Outcome& /*refusal*/) {}
  // Called after the commit that purged a key, to erase copies of its value. May commit.
  // Returns the keys that held one.
  virtual std::vector<Key> on_purged(const Key& /*key*/) { return {}; }
};

// True if the session ended only because its process reconnected.
[[nodiscard]] inline bool is_reconnect(const Session& ended, const Session* successor) {
  return successor != nullptr && ended.process && successor->process == ended.process;
}

}  // namespace waggle::coord
