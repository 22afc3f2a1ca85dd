#pragma once

// Keeps the meaning of queued writes when an earlier one does not commit. An edit gets the
// positions that its characters really have, and a patch is applied again to the real value. An
// append needs no change. What cannot be rebuilt is withdrawn, and later handed back.
//
// A write is rebuilt in place, so it keeps its number, its order, its fencing token and its one
// answer. That is safe because the coordinator does not apply such a write until the agent has
// confirmed the refusal (coordinator/state/refused_writes.h).

#include <map>
#include <optional>
#include <vector>

#include "agent/following/follower.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/common_prefix.h"
#include "agent/writing/outbox.h"

namespace waggle::agent_core {

class Rebuilder {
 public:
  Rebuilder(Step& step, const SessionLink& link, const Follower& follower, Outbox& outbox)
      : step_(step), link_(link), follower_(follower), outbox_(outbox) {}

  // True if later writes would have to be checked if this one were refused.
  [[nodiscard]] bool has_dependents(const Pending& write) const;
  // The write has just been answered. It must stay in the outbox until rebuild() is called.
  void note(Pending& write, const Outcome& outcome);
  // REQUIRES: the replica has reached the revisions of the noted outcomes.
  void rebuild();

  // Until the application receives a key again, it may or may not know that its earlier edit was
  // refused. Fails for a new write whose positions depend on that.
  [[nodiscard]] Status check_positions(const std::vector<Entry>& entries);
  void on_received(const Key& key, Revision at);

 private:
  struct Refusal {
    Pending* write = nullptr;
    Revision at;
    bool unknown = false;  // it may have committed
    Key ineffective;       // the write had no effect on this key in the view
  };
  struct Doubt {
    Revision since;
    CommonPrefix prefix;
  };
  class Pass;

  Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  Outbox& outbox_;
  std::vector<Refusal> refusals_;
  std::map<Key, Doubt> doubts_;
};

// What the application is told of a withdrawn write, given the coordinator's answer.
[[nodiscard]] Outcome withdrawn_outcome(const Pending& write, const Outcome& answer);

}  // namespace waggle::agent_core
