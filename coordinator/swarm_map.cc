#include "coordinator/swarm_map.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "base/limits.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/storage/swarm_epoch.h"

namespace waggle::coord {
namespace {

// The number of swarms is limited, so a read-only agent must not be able to create them.
bool may_create_swarm(const Rights& rights) {
  return !rights.nothing(Act::kWrite) || !rights.nothing(Act::kClaim) ||
         !rights.nothing(Act::kPropose);
}

}  // namespace

void SwarmMap::load(CoordinatorState recovered, RecordTables records) {
  for (SwarmRow& row : recovered.swarms) add(std::move(row));
  const auto swarm_of = [&](const SwarmId& id) -> Swarm& {
    Swarm* swarm = find(id);
    WAGGLE_CHECK(swarm != nullptr, "a stored row of swarm '" + id.value() + "', which has no row");
    return *swarm;
  };
  for (const RecordRow& row : recovered.records) records[row.swarm].put(row.key, row.record);
  for (auto& [id, table] : records) swarm_of(id).ledger.restore(std::move(table));
  for (RecordRow& row : recovered.earlier) {
    Ledger& ledger = swarm_of(row.swarm).ledger;
    if (const RecordPtr current = ledger.find(row.key); current && current->live())
      ledger.restore_earlier(row.key, std::move(row.record));
  }
  for (const WriterRow& row : recovered.writers) swarm_of(row.swarm).ledger.writers().restore(row);
  for (const OutcomeRow& row : recovered.outcomes)
    swarm_of(row.swarm).ledger.writers().restore(row);
  for (const WriterRow& row : recovered.writers)
    swarm_of(row.swarm).ledger.writers().went(row.agent, 0);
  for (ConflictRow& row : recovered.conflicts)
    swarm_of(row.swarm).conflicts.load(*std::move(row.conflict));
  // A stored row may have outlived its swarm, or have arrived first in a move.
  for (AuxRow& row : recovered.aux)
    if (Swarm* swarm = find(row.swarm)) swarm->ledger.tables().load(std::move(row));
  // History evicts in insertion order, across all keys.
  std::ranges::stable_sort(recovered.history, {}, &HistoryRow::version);
  for (const HistoryRow& row : recovered.history) {
    Ledger& ledger = swarm_of(row.swarm).ledger;
    ledger.history().restore(row, ledger.history_depth(row.key));
  }
  for (auto next = swarms_.begin(); next != swarms_.end();) {
    Swarm& swarm = *(next++)->second;
    swarm.views.restore();
    if (swarm.ledger.state().row().deleted) retire(swarm);
  }
}

Swarm& SwarmMap::add(SwarmRow row) {
  std::unique_ptr<Swarm>& slot = swarms_[row.swarm];
  slot = std::make_unique<Swarm>(step_, access_, std::move(row));
  wakes_.insert(slot->wake);
  return touch(*slot);
}

const Swarm* SwarmMap::peek(const SwarmId& id) const {
  const auto found = swarms_.find(id);
  return found == swarms_.end() ? nullptr : found->second.get();
}

Swarm* SwarmMap::find(const SwarmId& id) {
  const auto found = swarms_.find(id);
  return found == swarms_.end() ? nullptr : &touch(*found->second);
}

Swarm& SwarmMap::touch(Swarm& swarm) {
  if (!std::exchange(swarm.touched, true)) touched_.push_back(&swarm);
  return swarm;
}

const SwarmMap::Swarms& SwarmMap::touch_all() {
  for (const auto& [id, swarm] : swarms_) touch(*swarm);
  return swarms_;
}

Swarm* SwarmMap::find_or_create(const SwarmId& id, const Rights& rights) {
  if (Swarm* swarm = find(id)) return swarm;
  Swarm* swarm = create(id, rights);
  if (swarm != nullptr) swarm->publisher.restore();
  return swarm;
}

Swarm* SwarmMap::create(const SwarmId& id, const Rights& rights) {
  if (!may_create_swarm(rights) || swarms_.size() >= limits::kSwarms) return nullptr;
  auto previous = deleted_.extract(id);
  SwarmRow row = previous ? std::move(previous.mapped().row) : SwarmRow();
  row.swarm = id;
  row.deleted = false;
  row.begins = row.cleared;  // a deletion is a clear
  if (!previous && step_.options().own_epochs) take_own_epoch(step_.store(), row);
  raise_to_base(step_.store(), row);
  Swarm& swarm = add(std::move(row));
  if (previous) {
    swarm.ledger.writers() = std::move(previous.mapped().writers);
    swarm.ephemeral.resume_after(previous.mapped().ephemeral_head);
  }
  swarm.ledger.mark_dirty();
  for (SwarmService* service : swarm.services)
    if (service != &swarm.publisher) service->restore();
  unused_.insert(id);
  return &swarm;
}

Error SwarmMap::creation_error(const SwarmId& id, const Rights& rights) const {
  if (!may_create_swarm(rights))
    return {Code::kDenied,
            fmt::format("there is no swarm '{}' here yet; creating it needs write, claim or "
                        "propose permission in the coordinator's access file",
                        id.value())};
  return {Code::kOverloaded, fmt::format("the limit of {} swarms is reached, so '{}' cannot be "
                                         "created; delete one with `waggle swarm rm`",
                                         swarms_.size(), id.value())};
}

SwarmMap::PendingWrite SwarmMap::begin_write(const Session& session, RequestId request) {
  if (session.role == Role::kObserver) {
    step_.send_error(session, request, Code::kDenied, "an observer can't write; join as a member");
    return {};
  }
  PendingWrite pending{find(session.swarm)};
  if (pending.swarm == nullptr) {
    pending.created = true;
    pending.was_deleted = deleted_.contains(session.swarm);
    pending.swarm = create(session.swarm, *session.rights);
  }
  if (pending.swarm == nullptr) {
    Error why = creation_error(session.swarm, *session.rights);
    if (why.code == Code::kDenied) access_.audit_denial(session, Act::kWrite, "*", why.text);
    step_.send_error(session, request, why.code, std::move(why.text));
    return {};
  }
  pending.denials = access_.denials();
  pending.head = pending.swarm->ledger.head();
  pending.ephemeral_head = pending.swarm->ephemeral.keys().at();
  return pending;
}

// A new swarm has no rows before its group ends, so discarding it leaves nothing in the store.
void SwarmMap::end_write(const PendingWrite& pending) {
  Swarm& swarm = *pending.swarm;
  const bool denied = access_.denials() > pending.denials && swarm.ledger.head() == pending.head &&
                      swarm.ephemeral.keys().at() == pending.ephemeral_head &&
                      swarm.presence.entity_count() == 0 && swarm.realtime.unused() &&
                      !swarm.writes.has_waiting();
  if (!denied) {
    mark_used(swarm.ledger.id());
    if (pending.created) swarm.publisher.restore();
  } else if (pending.created) {
    const SwarmId id = swarm.ledger.id();
    // A real-time refusal is still queued in the swarm.
    ExpressActions queued;
    swarm.realtime.express(step_.now(), queued);
    for (Send& send : queued.send) step_.emit(std::move(send));
    swarm.ledger.mark_deleted();
    retire(swarm);
    if (!pending.was_deleted) deleted_.erase(id);
  }
}

void SwarmMap::remove(Swarm& swarm) {
  // The revisions of an unused swarm stay as they were.
  if (!unused_.contains(swarm.ledger.id()) || swarm.ledger.state().live_keys() > 0) {
    swarm.ledger.clear({});
    swarm.ledger.writers().erase_values(Key(), step_.rows());
  }
  swarm.ledger.mark_deleted();
  swarm.finish_group();
  step_.emit(CloseChannel{swarm.ledger.id()});
  retire(swarm);
}

void SwarmMap::retire(Swarm& swarm) {
  const SwarmId id = swarm.ledger.id();
  deleted_.emplace(
      id, DeletedSwarm{swarm.ledger.state().stored_row(), std::move(swarm.ledger.writers()),
                       swarm.ephemeral.keys().at()});
  std::erase(touched_, &swarm);
  wakes_.extract(swarm.wake);
  realtime_.erase(id);
  swarms_.erase(id);
  unused_.erase(id);
}

const SwarmRow* SwarmMap::row_of(const SwarmId& id) const {
  if (const Swarm* swarm = peek(id)) return &swarm->ledger.state().row();
  const auto found = deleted_.find(id);
  return found == deleted_.end() ? nullptr : &found->second.row;
}

void SwarmMap::express(Instant now, ExpressActions& actions) {
  std::erase_if(realtime_,
                [&](const auto& entry) { return !entry.second->realtime.express(now, actions); });
  actions.active = !realtime_.empty();
}

void SwarmMap::sweep() {
  notify(&SwarmService::sweep);
  if (!step_.writable()) return;
  for (auto& [id, swarm] : deleted_)
    if (swarm.writers.forget_old(step_.wall_millis(), /*members=*/true, swarm.row, step_.rows()))
      step_.rows().emplace_back(swarm.row);
}

Instant SwarmMap::next_wake() {
  for (Swarm* swarm : touched_) note_wake(*swarm);
  return wakes_.empty() ? Instant::never() : *wakes_.begin();
}

void SwarmMap::note_wake(Swarm& swarm) {
  Instant wake = Instant::never();
  for (const SwarmService* service : swarm.services) wake = std::min(wake, service->next_wake());
  auto entry = wakes_.extract(std::exchange(swarm.wake, wake));
  entry.value() = wake;
  wakes_.insert(std::move(entry));
}

void SwarmMap::finish_group() {
  std::ranges::sort(touched_, {},
                    [](Swarm* swarm) -> const SwarmId& { return swarm->ledger.id(); });
  for (Swarm* swarm : touched_) {
    swarm->views.record(step_, access_.rules());
    swarm->finish_group();
    note_wake(*swarm);
    swarm->touched = false;
  }
  touched_.clear();
  if (step_.epoch_is_new())
    for (const auto& [id, swarm] : deleted_) step_.rows().emplace_back(swarm.row);
}

}  // namespace waggle::coord
