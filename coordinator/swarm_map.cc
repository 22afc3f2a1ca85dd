#include "coordinator/swarm_map.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "base/limits.h"

namespace waggle::coord {
namespace {

// The number of swarms is limited, so a read-only agent must not be able to create them.
bool may_create_swarm(const Rights& rights) {
  return !rights.nothing(Act::kWrite) || !rights.nothing(Act::kClaim) ||
         !rights.nothing(Act::kPropose);
}

}  // namespace

void SwarmMap::load(CoordinatorState recovered) {
  for (SwarmRow& row : recovered.swarms) add(std::move(row));
  const auto swarm_of = [&](const SwarmId& id) -> Swarm& {
    Swarm* swarm = find(id);
    WAGGLE_CHECK(swarm != nullptr, "a stored row of swarm '" + id.value() + "', which has no row");
    return *swarm;
  };
  for (RecordRow& row : recovered.records)
    swarm_of(row.swarm).ledger.restore(row.key, std::move(row.record));
  for (const WriterRow& row : recovered.writers) swarm_of(row.swarm).ledger.writers().restore(row);
  for (const OutcomeRow& row : recovered.outcomes)
    swarm_of(row.swarm).ledger.writers().restore(row);
  for (const WriterRow& row : recovered.writers)
    swarm_of(row.swarm).ledger.writers().went(row.agent, 0);
  for (ConflictRow& row : recovered.conflicts)
    swarm_of(row.swarm).conflicts.load(*std::move(row.conflict));
  // History evicts in insertion order, across all keys.
  std::ranges::stable_sort(recovered.history, {}, &HistoryRow::version);
  for (const HistoryRow& row : recovered.history) {
    Ledger& ledger = swarm_of(row.swarm).ledger;
    ledger.history().restore(row, ledger.history_depth(row.key));
  }
}

Swarm& SwarmMap::add(SwarmRow row) {
  std::unique_ptr<Swarm>& slot = swarms_[row.swarm];
  slot = std::make_unique<Swarm>(step_, access_, std::move(row));
  return *slot;
}

Swarm* SwarmMap::find(const SwarmId& id) const {
  const auto found = swarms_.find(id);
  return found == swarms_.end() ? nullptr : found->second.get();
}

Swarm* SwarmMap::find_or_create(const SwarmId& id, const Rights& rights) {
  if (Swarm* swarm = find(id)) return swarm;
  if (!may_create_swarm(rights) || swarms_.size() >= limits::kSwarms) return nullptr;
  SwarmRow row;
  row.swarm = id;
  Swarm& swarm = add(std::move(row));
  swarm.ledger.mark_dirty();
  swarm.notify(&SwarmService::restore);
  return &swarm;
}

Error SwarmMap::creation_error(const SwarmId& id, const Rights& rights) const {
  if (!may_create_swarm(rights))
    return {
        Code::kDenied,
        fmt::format("there is no swarm '{}' here yet, and no rule of the coordinator's access file "
                    "lets you write, claim or propose anything in it, which would begin it",
                    id.value())};
  return {Code::kOverloaded,
          fmt::format("this coordinator holds {} swarms, which is the limit; '{}' would be another",
                      swarms_.size(), id.value())};
}

Swarm* SwarmMap::for_write(const Session& session) {
  if (session.role == Role::kObserver) {
    step_.send_error(session, {}, Code::kDenied, "an observer can't write; join as a member");
    return nullptr;
  }
  Swarm* swarm = find_or_create(session.swarm, *session.rights);
  if (swarm == nullptr) {
    Error why = creation_error(session.swarm, *session.rights);
    if (why.code == Code::kDenied) access_.audit_denial(session, Act::kWrite, "*", why.text);
    step_.send_error(session, {}, why.code, std::move(why.text));
  }
  return swarm;
}

Instant SwarmMap::next_wake() const {
  Instant wake = Instant::never();
  for (const auto& [id, swarm] : swarms_)
    for (const SwarmService* service : swarm->services) wake = std::min(wake, service->next_wake());
  return wake;
}

void SwarmMap::finish_group() {
  for (const auto& [id, swarm] : swarms_) swarm->finish_group();
}

}  // namespace waggle::coord
