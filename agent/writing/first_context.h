#pragma once

// Gives a base to the writes that an agent makes before it has ever held a state.
//
// They act on the swarm as it was at the first of them, as a command would have then. Later commits
// are concurrent with them, as for an agent that went offline at that moment. No revision marks
// that moment, so it is found from the commit times in the first state.

#include <cstdint>
#include <optional>

#include "agent/following/follower.h"
#include "agent/step.h"
#include "protocol/writes/mutation.h"

namespace waggle::agent_core {

class FirstContext {
 public:
  FirstContext(const Step& step, const Follower& follower) : step_(step), follower_(follower) {}

  void start() { started_ = step_.now(); }
  // The application makes such a write now.
  void note_write();
  // An earlier process has made one.
  void note_stored_write(Hlc made);
  void on_welcome(const Welcome& welcome);
  void on_state_loaded();

  // False if the writes only waited for a coordinator that answered at once.
  [[nodiscard]] bool was_offline() const { return was_offline_; }
  // The revision that the entry is checked against. REQUIRES: on_state_loaded() was called.
  [[nodiscard]] Revision base_of(const Entry& entry, MutationKind kind) const;

 private:
  [[nodiscard]] bool precedes_writes(const Record& record) const;

  const Step& step_;
  const Follower& follower_;
  Instant started_;
  std::optional<std::int64_t> first_write_millis_;  // on the agent's wall clock
  std::int64_t clock_offset_ = 0;                   // from that clock to the coordinator's
  Revision last_before_;   // the newest commit that is known to precede the writes
  bool searched_ = false;  // for that commit
  bool was_offline_ = false;
};

}  // namespace waggle::agent_core
