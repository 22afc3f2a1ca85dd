// Keeps tasks from running again whose completion a restore has lost.

#include <utility>

#include <fmt/format.h>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/claim_rights.h"
#include "coordinator/tasks/task_writes.h"
#include "features/claims/claim_record.h"
#include "protocol/sessions/actor.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/storage/swarm_epoch.h"

namespace waggle::coord {

Outcome TaskWrites::mark_done(const Session& session, const Mutation& mutation,
                              const std::string& id, TaskReport report, const Author& author) {
  const Key& key = mutation.entries.front().key;
  if (const Status valid = check_task_id(id); !valid)
    return ledger_.refusal(key, Code::kRejected, Reason::kInvalid, valid.error().text);
  auto open = table_.active().find(id);
  const bool is_creator =
      session.rights->allows(Act::kWrite, key.value()) &&
      (open == table_.active().end() || acts_as_owner(session, open->second.by));
  if (!is_creator && !session.rights->covers(Act::kClaim, key.value()))
    return ledger_.refusal(key, Code::kDenied, Reason::kNotAllowed,
                           fmt::format("completing '{}' needs permission to claim it", id));
  if (!was_skipped(step_.store(), ledger_.state().row(), mutation.resends->revision))
    return ledger_.refusal(key, Code::kRejected, Reason::kBaseLost,
                           fmt::format("no restore has lost a completion of the task '{}'", id));
  if (open != table_.active().end() && open->second.added > mutation.resends->revision &&
      std::cmp_greater(open->second.added_wall_millis, mutation.hlc.millis()))
    return ledger_.refusal(key, Code::kRejected, Reason::kBaseLost,
                           fmt::format("another task '{}' was added after the restore", id));
  const RecordPtr record = ledger_.find(key);
  if (open == table_.active().end() && record && record->live()) return ledger_.unchanged();
  // A restore raises the tokens to its base. A claim from the snapshot had ended before the report.
  const Claim* const held = claims_.table().find(key.value());
  if (held != nullptr && !may_use_token(session, *held) &&
      held->token.value() > revision_base_of(step_.store(), ledger_.state().row()).value())
    return ledger_.refusal(
        key, Code::kDenied, Reason::kClaimed,
        fmt::format("another worker has started the task '{}' again since the restore", id));
  if (auto too_large = check_result(key, report)) return *std::move(too_large);

  const AgentId by = actor_name(actor_of(session));
  if (open == table_.active().end()) {
    Task task;
    task.id = id;
    task.by = by;
    task.title = kMarkedTaskTitle;
    task.added = ledger_.head().next();
    task.added_wall_millis = step_.wall_millis();
    table_.note_kept(task);
    table_.enqueue(task, Instant{0});
    table_.remember(std::move(task));
    open = table_.active().find(id);
  }
  std::vector<Change> changes;
  attempts_.complete(open->second, {.by = by, .why = {}, .token = mutation.fence},
                     std::move(report.result), changes);
  if (const RecordPtr claim = ledger_.find(claim_key(key.value())); claim && claim->live())
    changes.push_back({claim_key(key.value()), ledger_.system_record(std::nullopt, {})});
  if (held != nullptr) claims_.drop(Claim(*held));
  ledger_.commit(std::move(changes), author);
  return ledger_.committed();
}

// Once the record of an ended task is deleted, its tombstone shows that it ended.
bool TaskWrites::has_ended_since(const Mutation& addition, const std::string& id) const {
  const RecordPtr record = addition.was_lost() ? ledger_.find(task_key(id)) : nullptr;
  return record && record->version > addition.resends->revision &&
         (!record->live() || table_.is_done(id));
}

}  // namespace waggle::coord
