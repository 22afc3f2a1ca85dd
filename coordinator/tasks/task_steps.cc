// Stores the steps of a task in its record, from which each later attempt gets them.

#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/text.h"
#include "coordinator/tasks/task_writes.h"
#include "features/tasks/limits.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

// What the record and its grant may gain besides steps. JSON can make text six times as long.
std::size_t reserved_bytes(const Task& task) {
  constexpr std::size_t kOutcomeBytes = 2 * limits::kTaskWhyBytes + 2 * limits::kIdBytes;
  return 6 * (limits::kTaskFailures * limits::kTaskWhyBytes + limits::kTaskOutputBytes) + 8'192 +
         (task.always ? task.after.size() * kOutcomeBytes : 0);
}

}  // namespace

Outcome TaskWrites::set_step(const Session& session, const Mutation& mutation,
                             const std::string& id, TaskReport report, const Author& author) {
  const Key& key = mutation.entries.front().key;
  const bool was_lost =
      mutation.was_lost() && session.rights->covers(Act::kClaim, key.value()) &&
      was_skipped(step_.store(), ledger_.state().row(), mutation.resends->revision);
  const auto found = table_.active().find(id);
  if (found == table_.active().end())
    return was_lost && table_.is_done(id) ? ledger_.unchanged() : access_.not_open(key, id);
  const bool by_work = mutation.attempt.task == id;
  const FenceToken token = by_work ? mutation.attempt.token : mutation.fence;
  // Until another attempt starts, one that has ended may still store a result.
  const bool needs_claim = claims_.table().find(key.value()) != nullptr ||
                           !report.started.empty() || (token && !by_work);
  std::optional<Outcome> denied;
  if (!was_lost && needs_claim)
    denied = access_.check_holder(session, key, id, token);
  else if (!was_lost)
    denied =
        access_.check_worker(session, found->second, mutation.was_lost() ? FenceToken() : token);
  if (denied) return *std::move(denied);

  const RecordPtr record = ledger_.find(key);
  const Register& document = *register_in(record.get());
  const std::string_view before = member_text(document.bytes, "steps");
  Json steps = parse_json(before).value_or(Json::Object{});
  const Json* const stored = steps.find(report.step);
  if (report.result || !report.started.empty()) {
    Json step = report.result ? Json::object({{"result", *std::move(report.result)}})
                              : Json::object({{"started", report.started}});
    if (stored != nullptr && *stored == step) return ledger_.unchanged();
    if (stored != nullptr && (stored->find("result") != nullptr || !report.started.empty()))
      return was_lost ? ledger_.unchanged()
                      : ledger_.refusal(
                            key, Code::kConflict, Reason::kNone,
                            fmt::format("the step '{}' of task '{}' {}", printable(report.step), id,
                                        stored->find("result") != nullptr
                                            ? "already has a result; give each step its own name"
                                            : "may have happened; after checking, settle it with "
                                              "`waggle task set-step --result` or `--forget`"));
    steps.set(report.step, std::move(step));
  } else if (stored != nullptr) {
    steps.erase(report.step);
  } else {
    return ledger_.unchanged();
  }
  const std::string after = steps.canonical();
  const std::size_t others = document.bytes.size() - before.size() +
                             attached_bytes(key.value(), &document) + reserved_bytes(found->second);
  if (after.size() > before.size() && others + after.size() > limits::kValueBytes)
    return ledger_.refusal(key, Code::kRejected, Reason::kTooLarge,
                           fmt::format("the steps of task '{}' would have {} bytes, more than fit "
                                       "in a task; store large data under a separate key",
                                       id, after.size()));
  ledger_.capacity().note_task_data();
  ledger_.commit({table_.task_change(found->second, after)}, author);
  return ledger_.committed();
}

}  // namespace waggle::coord
