#include "coordinator/tasks/task_access.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/claim_rights.h"
#include "protocol/calls/claim_end.h"

namespace waggle::coord {

std::optional<Outcome> TaskAccess::check_holder(const Session& session, const Key& named,
                                                const std::string& id, FenceToken token) const {
  const auto denied = [&](Reason reason, std::string text) {
    return ledger_.refusal(named, Code::kDenied, reason, std::move(text));
  };
  if (!table_.active().contains(id)) return not_open(named, id);
  const Claim* const held = claims_.table().find(task_key(id).value());
  if (held == nullptr)
    return denied(Reason::kStaleToken,
                  fmt::format("the claim on task '{}' has ended, or was never granted", id));
  if (held->token != token)
    return denied(
        token && claims_.table().of_token(token) == nullptr ? Reason::kStaleToken
                                                            : Reason::kClaimed,
        fmt::format("the task '{}' is not held under token {}; only its holder can report on it",
                    id, token.value()));
  // Without a key, a worker may pass its token to a process with any name.
  if (session.who != nullptr && !may_use_token(session, *held))
    return denied(
        Reason::kClaimed,
        fmt::format("the task '{}' is held by another agent; only its holder can report on it",
                    id));
  return std::nullopt;
}

std::optional<Outcome> TaskAccess::check_worker(const Session& session, const Task& task,
                                                FenceToken token) const {
  const Key key = task_key(task.id);
  const Claim* const claim = claims_.table().find(key.value());
  if (claim != nullptr && claim->token == token && !claim->stopping)
    return check_holder(session, key, task.id, token);
  if (token && session.rights->covers(Act::kClaim, key.value())) return std::nullopt;
  return check_owner(session, key, task, "change");
}

std::optional<Outcome> TaskAccess::check_owner(const Session& session, const Key& named,
                                               const Task& task, std::string_view verb) const {
  const std::string key = task_key(task.id).value();
  if (!session.rights->allows(act_of_write(key), key))
    return ledger_.refusal(named, Code::kDenied, Reason::kNotAllowed,
                           "the access rules do not allow cancelling one of its dependents");
  // A recurring task has no owner. Whoever owns a task also owns its descendants.
  const auto owns = [&](const auto& one) {
    return one.by.value() == kCoordinatorName || acts_as_owner(session, one.by);
  };
  if (table_.trees().is_or_descends_from(task, owns) || overrides_owner(session, key))
    return std::nullopt;
  return ledger_.refusal(
      named, Code::kDenied, Reason::kReserved,
      fmt::format(
          "the task '{}' was added by {}; only its creator can {} it, or a command without a "
          "key, or an agent that an access rule allows to administer it",
          task.id, is_client_agent(task.by) ? "a command" : task.by.value(), verb));
}

Outcome TaskAccess::not_open(const Key& key, const std::string& id) const {
  const std::optional<Task> task = table_.find(id);
  if (!task)
    return ledger_.refusal(key, Code::kRejected, Reason::kInvalid,
                           fmt::format("there is no task '{}'", id));
  return ledger_.refusal(key, Code::kDenied, Reason::kClosed,
                         fmt::format("the task '{}' is already {}", id,
                                     task->tree_cancelled ? "cancelled" : to_text(task->state)));
}

}  // namespace waggle::coord
