#pragma once

// The swarms of a coordinator, by id. A swarm is created by its first member or its first write.
// A denied write creates nothing, and a swarm that was only observed ends with its last observer.
//
// Handing out a swarm that can be changed marks it as touched; the const methods do neither. Only
// touched swarms have work at the end of a group, so idle ones cost nothing. Do not keep a pointer
// to a swarm from one group to the next.

#include <cstdint>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm.h"

namespace waggle::coord {

class SwarmMap {
 public:
  using Swarms = std::map<SwarmId, std::unique_ptr<Swarm>>;

  SwarmMap(StepContext& step, AccessControl& access) : step_(step), access_(access) {}

  void load(CoordinatorState recovered, RecordTables records);

  [[nodiscard]] auto all() const {
    return std::views::transform(swarms_,
                                 [](const auto& entry) -> const Swarm& { return *entry.second; });
  }
  // Returns all swarms, for a caller that may change any of them.
  [[nodiscard]] const Swarms& touch_all();
  [[nodiscard]] const Swarm* peek(const SwarmId& id) const;
  [[nodiscard]] Swarm* find(const SwarmId& id);
  // Returns null if the swarm cannot be created; creation_error() then gives the reason. A new
  // swarm counts as unused until mark_used().
  [[nodiscard]] Swarm* find_or_create(const SwarmId& id, const Rights& rights);
  [[nodiscard]] Error creation_error(const SwarmId& id, const Rights& rights) const;
  // Calls `handle` with the session's swarm, or sends an error if the session cannot write. A swarm
  // that was created for the request is discarded if the request is denied.
  void write(const Session& session, RequestId request, const auto& handle) {
    const PendingWrite pending = begin_write(session, request);
    if (pending.swarm == nullptr) return;
    handle(*pending.swarm);
    end_write(pending);
  }

  // The swarms that nobody has written to or joined as a member since this core created them.
  [[nodiscard]] const std::set<SwarmId>& unused() const { return unused_; }
  void mark_used(const SwarmId& id) { unused_.erase(id); }

  // Deletes the swarm's data, closes its channel and destroys it. It must have no members,
  // observers or rounds.
  void remove(Swarm& swarm);
  // The row of an existing or deleted swarm; null if there never was one.
  [[nodiscard]] const SwarmRow* row_of(const SwarmId& id) const;

  // Calls a hook on every service of every swarm.
  template <typename Hook, typename... Args>
  void notify(Hook hook, const Args&... args) {
    for (const auto& [id, swarm] : touch_all()) swarm->notify(hook, args...);
  }
  // express() serves the swarm from now until its real-time traffic has ended.
  void note_realtime(Swarm& swarm) { realtime_.try_emplace(swarm.ledger.id(), &swarm); }
  // Touches no swarm: real-time packets leave nothing to do at the end of a group.
  void express(Instant now, ExpressActions& actions);
  [[nodiscard]] Instant next_wake();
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

  struct PendingWrite {
    Swarm* swarm = nullptr;
    bool created = false;
    bool was_deleted = false;
    std::uint64_t denials = 0;
    Revision head{};
    Revision ephemeral_head{};
  };

  [[nodiscard]] PendingWrite begin_write(const Session& session, RequestId request);
  void end_write(const PendingWrite& pending);
  // Leaves the broadcast channel closed. Returns null if the swarm cannot be created.
  [[nodiscard]] Swarm* create(const SwarmId& id, const Rights& rights);
  void retire(Swarm& swarm);
  Swarm& add(SwarmRow row);
  Swarm& touch(Swarm& swarm);
  void note_wake(Swarm& swarm);

  StepContext& step_;
  AccessControl& access_;
  Swarms swarms_;
  std::vector<Swarm*> touched_;   // since the last group
  std::multiset<Instant> wakes_;  // Swarm::wake of each swarm
  std::map<SwarmId, Swarm*> realtime_;
  std::map<SwarmId, DeletedSwarm> deleted_;
  std::set<SwarmId> unused_;
};

}  // namespace waggle::coord
