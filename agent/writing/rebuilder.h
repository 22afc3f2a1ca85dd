#pragma once

// Keeps the meaning of queued writes when an earlier one does not commit. An edit gets the
// positions that its characters really have, and a patch is applied again to the real value. An
// append needs no change. What cannot be rebuilt is withdrawn, and later handed back.
//
// A write is rebuilt in place, so it keeps its number, its order, its fencing token and its one
// answer. That is safe because the coordinator does not apply such a write until the agent has
// confirmed the refusal (coordinator/state/refused_writes.h).
//
// The agent applies a patch itself if the value is sealed, signed or in a map. If a concurrent
// write has overtaken it, it has used up its number. It is queued again first, and then rebuilt.

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "agent/following/follower.h"
#include "agent/reading/received_versions.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "agent/writing/position_doubts.h"

namespace waggle::agent_core {

class Rebuilder {
 public:
  Rebuilder(Step& step, const SessionLink& link, const Follower& follower, Outbox& outbox)
      : step_(step),
        link_(link),
        follower_(follower),
        outbox_(outbox),
        doubts_(step, follower, outbox) {}

  void start();
  // The write has just entered the outbox.
  void note_added(const Pending& write) { count(write.mutation, true); }
  // True if later writes would have to be checked if this one were refused.
  [[nodiscard]] bool has_dependents(const Pending& write) const;
  // Queues an overtaken patch again, with those behind it, and marks the old ones as superseded.
  // Call it before the outcome is recorded.
  void repeat_if_overtaken(Pending& write, const Outcome& outcome);
  // The write has just been answered. It must stay in the outbox until rebuild() is called.
  void note(Pending& write, const Outcome& outcome);
  // REQUIRES: the replica has reached the revisions of the noted outcomes.
  void rebuild(ReceivedVersions& received);

  [[nodiscard]] PositionDoubts& doubts() { return doubts_; }

 private:
  struct Refusal {
    Pending* write = nullptr;
    Revision at;
    bool unknown = false;                   // it may have committed
    Key ineffective;                        // the write had no effect on this key in the view
    std::optional<RecordPtr> current = {};  // of an overtaken patch: the key's record at `at`
  };
  class Pass;

  void count(const Mutation& mutation, bool added);
  void withdraw(Pending& write);
  void withdraw_resent_after(const Mutation& refused);

  Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  Outbox& outbox_;
  std::vector<Refusal> refusals_;
  // The unanswered writes that may need rebuilding, so that other keys' queues are not scanned.
  std::map<Key, std::size_t> rebuildable_;
  PositionDoubts doubts_;
};

// A write that must not commit still has to use up its sequence number, so it is sent with a
// condition that never holds.
void make_unsatisfiable(Mutation& mutation);

// Converts the coordinator's answer to a withdrawn write into the outcome for the application.
[[nodiscard]] Outcome withdrawn_outcome(const Pending& write, const Outcome& answer);

}  // namespace waggle::agent_core
