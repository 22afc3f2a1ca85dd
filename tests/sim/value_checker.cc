#include "tests/sim/value_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "features/tasks/task.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/reads.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/work_keys.h"
#include "protocol/values/detached.h"

namespace waggle::sim {

void ValueChecker::on_delivery(const AgentSeen& agent, const Delivery& delivery) {
  if (const auto* read = get_if<ReadDone>(&delivery)) {
    if (read->loaded) truth_.story.count("reads of detached values");
    for (const Change& change : read->changes) check_read(agent, change);
  } else if (const auto* done = get_if<ClaimDone>(&delivery); done && done->result.task) {
    check_grant(agent, done->result);
  } else if (const auto* failed = get_if<CommandFailed>(&delivery)) {
    const std::string& text = failed->error.text;
    if (text.contains("not in this agent's cache"))
      truth_.story.count("reads of uncached values refused offline");
    if (text.contains("is no longer kept; read the key again") && truth_.restores == 0)
      truth_.found("values", fmt::format("{} is told: {}", agent.name, text));
  }
}

void ValueChecker::check_read(const AgentSeen& agent, const Change& change) {
  const Register* const value = register_in(change.record.get());
  if (value == nullptr) return;
  const Record& record = *change.record;
  if (record.writer.agent == AgentId(kCoordinatorName) && is_task_key(change.key.value()))
    return check_task(agent, change.key, value->bytes);
  const std::optional<Stub> stub = stub_of(value);
  if (stub && !stub->large())
    return truth_.found("values", fmt::format("{} read a stub of {} instead of its value",
                                              agent.name, change.key.value()));
  const Deed* const deed = truth_.ledger.of(record.writer);
  // The agent's view of a pending write may be a merge.
  if (deed == nullptr || record.ephemeral || is_own_key(change.key.value()) ||
      change.key.value().starts_with("json/") || change.key.value().starts_with("lines/"))
    return;
  const auto entry = std::ranges::find(deed->entries, change.key, &Entry::key);
  const auto* put = entry != deed->entries.end() ? std::get_if<PutOp>(&entry->op) : nullptr;
  if (put == nullptr) return;
  const Register wanted{put->content, put->bytes};
  if (stub ? !is_same_value(*value, wanted) : *value != wanted)
    truth_.found("values", fmt::format("{} read other bytes of {} than {} put", agent.name,
                                       change.key.value(), deed->id));
}

void ValueChecker::check_task(const AgentSeen& agent, const Key& key, std::string_view document) {
  const std::string_view id = task_id_of(key.value());
  const bool done = member_text(document, "state") == R"("done")";
  if (id.contains('/')) return;  // settings, which SettingTruth checks
  const bool scheduled = member_text(document, "by") == fmt::format(R"("{}")", kCoordinatorName);
  if (member_text(document, "body") != (scheduled ? "" : task_member(id, "body")) ||
      (done && member_text(document, "result") != task_member(id, "result")) ||
      document.contains("_detached"))
    truth_.found("values", fmt::format("{} got task {} with another body or result: {}", agent.name,
                                       id, document.substr(0, 200)));
}

void ValueChecker::check_grant(const AgentSeen& agent, const ClaimResult& grant) {
  check_task(agent, Key(grant.pattern), grant.task->bytes);
  for (const auto& [id, result] : grant.results) {
    truth_.story.count("results of dependencies in grants");
    if (result != task_member(id, "result"))
      truth_.found("values", fmt::format("{} got another result of task {}", agent.name, id));
  }
}

}  // namespace waggle::sim
