#pragma once

// The swarms of a coordinator, by id. A swarm is created by its first member or its first write.

#include <map>
#include <memory>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm.h"

namespace waggle::coord {

class SwarmMap {
 public:
  SwarmMap(StepContext& step, AccessControl& access) : step_(step), access_(access) {}

  void load(CoordinatorState recovered);

  [[nodiscard]] auto begin() const { return swarms_.begin(); }
  [[nodiscard]] auto end() const { return swarms_.end(); }
  [[nodiscard]] Swarm* find(const SwarmId& id) const;
  // Returns null if the swarm cannot be created; creation_error() then gives the reason.
  [[nodiscard]] Swarm* find_or_create(const SwarmId& id, const Rights& rights);
  [[nodiscard]] Error creation_error(const SwarmId& id, const Rights& rights) const;
  // Returns null after sending an error if the session cannot write.
  [[nodiscard]] Swarm* for_write(const Session& session);

  // Deletes the swarm's data, closes its channel and destroys it. It must have no members,
  // observers or rounds.
  void remove(Swarm& swarm);
  // The row of an existing or deleted swarm; null if there never was one.
  [[nodiscard]] const SwarmRow* row_of(const SwarmId& id) const;

  // Calls a hook on every service of every swarm.
  template <typename Hook, typename... Args>
  void notify(Hook hook, const Args&... args) const {
    for (const auto& [id, swarm] : swarms_) swarm->notify(hook, args...);
  }
  [[nodiscard]] Instant next_wake() const;
  void sweep();
  void finish_group();

 private:
  // A swarm that is created again continues from here, as if it had been cleared. No revision or
  // fencing token is reused, and a retried write is not applied twice.
  struct DeletedSwarm {
    SwarmRow row;
    Writers writers;
    Revision ephemeral_head;
  };

  void retire(Swarm& swarm);
  Swarm& add(SwarmRow row);

  StepContext& step_;
  AccessControl& access_;
  std::map<SwarmId, std::unique_ptr<Swarm>> swarms_;
  std::map<SwarmId, DeletedSwarm> deleted_;
};

}  // namespace waggle::coord
