#include "agent/writing/acknowledged_writes.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/lost_writes.h"
#include "base/json/document_fields.h"
#include "features/claims/limits.h"
#include "features/tasks/task.h"
#include "protocol/sessions/actor.h"
#include "protocol/storage/revision_bump.h"

namespace waggle::agent_core {
namespace {

constexpr std::int64_t kAcknowledgedMillis = std::int64_t{2} * 24 * 3600 * 1000;
constexpr std::uint64_t kForgottenRow = 0;
// These two apply without a data directory.
constexpr std::size_t kNumbersKept = 1'024;
constexpr std::size_t kMarkBytesKept = std::size_t{4} << 20;

Cursor cursor_at(const Welcome& welcome, Revision revision) {
  const auto end = std::ranges::find_if(welcome.lineage,
                                        [&](const EpochEnd& one) { return revision <= one.last; });
  return {end != welcome.lineage.end() ? end->epoch : welcome.epoch, revision};
}

// Takes the "writes" out of a completion. A restore may be meant to undo them, like any others.
std::optional<Mutation> split_reported_writes(Mutation& completion, const AgentId& worker) {
  auto* const put = std::get_if<PutOp>(&completion.entries.front().op);
  if (put == nullptr || member_text(put->bytes, "writes").empty()) return std::nullopt;
  Result<TaskReport> report = read_task_report(put->bytes);
  Result<Json> document = parse_json(put->bytes);
  if (!report || !document || report->writes.empty()) return std::nullopt;
  document->erase("writes");
  put->bytes = document->dump();
  const Metadata metadata{{"task", std::string(task_id_of(completion.entries.front().key.value()))},
                          {"done_by", worker.value()}};
  Mutation writes{completion.incarnation, completion.seq, completion.context, completion.hlc, {}};
  for (ProposedWrite& write : report->writes)
    writes.entries.push_back(
        {std::move(write.key),
         write.if_version ? Expect(ExpectVersion{*write.if_version}) : Expect(),
         PutOp{write.value.content, std::move(write.value.bytes)}, metadata});
  return writes;
}

// Marks for the tasks that this agent has added, and that others have completed in the lost
// history. Their workers may be commands, which keep nothing, or may be away.
std::vector<Mutation> marks_of_added_tasks(const Replica& replica, const AgentId& agent,
                                           const Welcome& welcome) {
  std::vector<Mutation> marks;
  std::set<Key> parents;
  for (auto next = replica.records().lower_bound(Key(std::string(kTaskKeys)));
       next != replica.records().end() && is_task_key(next->first.value()); ++next) {
    const Record& record = *next->second.record();
    const Register* const document = register_in(&record);
    if (document == nullptr ||
        !was_skipped(welcome.lineage, welcome.revision_base, welcome.head, record.version))
      continue;
    const Result<Task> task = recover_task(task_id_of(next->first.value()), document->bytes);
    if (task && !task->parent.empty()) parents.insert(task_key(task->parent));
    if (!task || task->state != TaskState::kDone || !same_owner(task->by, agent) ||
        task->ended_by == agent || task->deleted_tasks > 0)
      continue;
    Json report = Json::object({{"state", "done"}});
    if (task->result) report.set("result", *task->result);
    marks.push_back({.incarnation = {},
                     .seq = {},
                     .context = {welcome.epoch, {}, {}, {}},
                     .hlc = record.hlc,
                     .entries = {{next->first, {}, PutOp{ContentType::kJson, report.dump()}, {}}},
                     .fence = task->reported_under,
                     .resends = Cursor{{}, record.version}});
  }
  std::erase_if(marks, [&](const Mutation& mark) { return parents.contains(mark.entries[0].key); });
  return marks;
}

}  // namespace

AcknowledgedWrites::AcknowledgedWrites(Step& step, const SessionLink& link,
                                       const Follower& follower, const Outbox& outbox,
                                       Submitter& submitter, RefusedWork& refused)
    : step_(step),
      link_(link),
      follower_(follower),
      outbox_(outbox),
      submitter_(submitter),
      refused_(refused),
      kept_(step, AuxTable::kAcknowledged) {
  step.add_filter(*this);
  WriteTable::restore(step, AuxTable::kAcknowledged,
                      [this](std::uint64_t number, StoredWrite write) {
                        last_number_ = std::max(last_number_, number);
                        if (number == kForgottenRow)
                          forgotten_ = write.at;
                        else
                          kept_.load(number, std::move(write));
                      });
}

// ---- keeping -----------------------------------------------------------------------------------

bool AcknowledgedWrites::filter(Delivery& delivery) {
  if (const auto* settled = get_if<WriteSettled>(&delivery)) {
    if (const Pending* write = outbox_.find(settled->incarnation, settled->seq))
      note_outcome(*write, settled->outcome);
  } else if (const auto* changed = get_if<StateChanged>(&delivery)) {
    Purges purges;
    for (const Change& change : changed->changes)
      if (was_purged(change.record.get())) purges[change.key] = change.record->version;
    if (purges.empty()) return true;
    kept_.purge(purges);
    refused_.purge(purges);
  }
  return true;
}

void AcknowledgedWrites::note_outcome(const Pending& write, const Outcome& outcome) {
  if (task_write_of(write.mutation.entries.front()) == TaskWrite::kSpawn)
    note_spawn(write.mutation.attempt.token);
  const bool parked = outcome.code == Code::kParked;
  const bool applied_earlier = outcome.code == Code::kDuplicate
                                   ? !write.withdrawn()
                                   : outcome.code == Code::kCommitted && write.mutation.was_lost();
  if (!outcome.changed && !parked && !applied_earlier) return;
  // An outcome can be repeated after a restore, so the commit may belong to an earlier epoch.
  // Parking makes no revision, so the write may be missing from a backup that has its head.
  StoredWrite stored{.id = {write.mutation.incarnation, write.mutation.seq},
                     .at = parked ? Cursor{link_.epoch(), outcome.revision.next()}
                                  : cursor_at(link_.welcome(), outcome.revision)};
  if (!finishes_work(write.mutation) || step_.options().remote_application) {
    if (step_.options().stored) stored.set(write.mutation);
    return keep(std::move(stored));
  }
  if (follows_spawn(write.mutation)) return keep(std::move(stored));
  Mutation mark = write.mutation;
  if (const auto writes = split_reported_writes(mark, step_.options().agent);
      writes && step_.options().stored) {
    stored.set(*writes);
    keep(stored);
  }
  stored.set(mark);
  keep(std::move(stored));
}

// An attempt that is not completed stays, until it is the oldest of too many.
void AcknowledgedWrites::note_spawn(FenceToken attempt) {
  spawners_.insert(attempt);
  if (spawners_.size() > limits::kClaims) spawners_.erase(spawners_.begin());
}

// Repeating such a completion or step would leave a tree without the children that were lost.
bool AcknowledgedWrites::follows_spawn(const Mutation& write) {
  const Entry& entry = write.entries.front();
  const TaskWrite kind = task_write_of(entry);
  if (!amends_task(kind)) return is_task_key(entry.key.value()) && spawners_.erase(write.fence) > 0;
  return kind == TaskWrite::kStepResult && spawners_.contains(write.attempt.token);
}

void AcknowledgedWrites::keep(StoredWrite write) {
  const bool stored = step_.options().stored;
  follow_wall_clock();
  write.wall_millis = std::max<std::int64_t>(step_.wall_millis(), 0);
  if (!stored && write.packed.empty()) {
    numbers_.push_back(std::move(write));
    if (numbers_.size() <= kNumbersKept) return;
    forget(numbers_.front());
    return numbers_.pop_front();
  }
  kept_.put(++last_number_, std::move(write));
  while (kept_.bytes() > (stored ? side_table(AuxTable::kAcknowledged).bytes : kMarkBytesKept))
    forget(kept_.take(kept_.all().begin()->first));
}

void AcknowledgedWrites::forget(const StoredWrite& write) {
  if (write.at.revision > forgotten_.revision) set_forgotten(write.at);
}

void AcknowledgedWrites::set_forgotten(const Cursor& at) {
  forgotten_ = at;
  if (step_.options().stored)
    step_.tables().put(AuxTable::kAcknowledged, std::to_string(kForgottenRow),
                       encode_fields(StoredWrite{.at = at}));
}

// After the clock has been set far forward, recent writes look old, so all are kept for a full
// term.
void AcknowledgedWrites::follow_wall_clock() {
  const std::int64_t offset = step_.wall_millis() - step_.now().millis;
  if (offset - std::exchange(wall_offset_millis_, offset).value_or(offset) >
      kAcknowledgedMillis / 2)
    ages_from_ = step_.now() + Millis{kAcknowledgedMillis};
}

// Writes age only while the agent can see that the coordinator still has them.
void AcknowledgedWrites::on_ack(const HeartbeatAck& ack) {
  if (follower_.history_outdated()) return;
  follow_decisions(ack.resend);
  follow_wall_clock();
  while (step_.now() >= ages_from_ && !kept_.all().empty() &&
         kept_.all().begin()->second.wall_millis + kAcknowledgedMillis < step_.wall_millis())
    forget(kept_.take(kept_.all().begin()->first));
}

// ---- restores ----------------------------------------------------------------------------------

void AcknowledgedWrites::on_welcome(const Welcome& welcome) {
  const Replica& replica = follower_.replica();
  // Without a state, no change of epoch will show a restore.
  if (!replica.holds_state()) return on_epoch_changed({});
  if (replica.cursor().epoch == welcome.epoch) follow_decisions(welcome.resend);
}

void AcknowledgedWrites::on_rolled_back(Revision head) {
  check_history(
      [&](const Cursor& cursor) {
        return cursor.epoch == link_.epoch() ? std::min(cursor.revision, head)
                                             : link_.shared_with(cursor);
      },
      {});
}

void AcknowledgedWrites::on_epoch_changed(const std::vector<OwnThrough>& applied) {
  check_history([this](const Cursor& cursor) { return link_.shared_with(cursor); }, applied);
}

// Oldest first.
std::vector<StoredWrite> AcknowledgedWrites::take_lost(const Shared& shared,
                                                       const std::vector<OwnThrough>& applied) {
  std::vector<StoredWrite> lost;
  // Returns false if the write is lost. A duplicate and a parked write do not know their revisions
  // exactly, so the coordinator's record of this writer corrects them.
  const auto check = [&](StoredWrite& write) {
    if (includes_write(applied, write.id)) {
      const Revision kept = shared(write.at);
      write.at = cursor_at(link_.welcome(), kept ? kept : link_.welcome().head);
      return true;
    }
    lost.push_back(std::move(write));
    return false;
  };
  const auto is_undone = [&](const StoredWrite& write) {
    return shared(write.at) < write.at.revision;
  };
  for (auto next = kept_.all().begin(); next != kept_.all().end();) {
    const std::uint64_t number = next->first;
    if (!is_undone(next++->second)) continue;
    if (StoredWrite write = kept_.take(number); check(write)) kept_.put(number, std::move(write));
  }
  for (StoredWrite& write : std::exchange(numbers_, {}))
    if (!is_undone(write) || check(write)) numbers_.push_back(std::move(write));
  std::ranges::stable_sort(lost, {}, [](const StoredWrite& write) { return write.at.revision; });
  return lost;
}

void AcknowledgedWrites::check_history(const Shared& shared,
                                       const std::vector<OwnThrough>& applied) {
  std::vector<StoredWrite> lost = take_lost(shared, applied);
  for (StoredWrite& write : refused_.change_history(shared)) keep(std::move(write));
  const bool complete = shared(forgotten_) == forgotten_.revision;
  if (!complete && step_.options().stored)
    refused_.keep_lost({.at = forgotten_, .obstacle = Obstacle::kNotRetained});
  if (!complete) set_forgotten({});
  report(lost, complete);

  LostWrites batch(step_.options().agent, follower_.replica(), complete);
  std::vector<Mutation> marks;
  for (StoredWrite& write : lost) {
    std::optional<Mutation> mutation = write.mutation();
    if (!mutation) continue;
    // In an unrelated store, the same ids may stand for other work.
    const bool is_mark = finishes_work(*mutation) && link_.may_descend_from(write.at.epoch) &&
                         link_.check_can_write();
    if (write.at.epoch == link_.epoch()) write.at.epoch = {};
    const Cursor base{link_.epoch(), shared(newest_base(*mutation))};
    batch.prepare(write, *std::move(mutation), base);
    if (is_mark)
      marks.push_back(write.mutation().value());
    else if (step_.options().stored)
      refused_.keep_lost(std::move(write));
  }
  if (link_.check_can_write())
    marks.append_range(
        marks_of_added_tasks(follower_.replica(), step_.options().agent, link_.welcome()));
  // A completion can create the record that its charges need.
  std::ranges::stable_partition(marks, [](const Mutation& mark) {
    return !amends_task(task_write_of(mark.entries.front()));
  });
  submitter_.resend(std::move(marks));
  decisions_.clear();
  follow_decisions(link_.welcome().resend);
}

void AcknowledgedWrites::report(const std::vector<StoredWrite>& lost, bool complete) {
  if (lost.empty() && complete) return;
  WritesLost event;
  for (const StoredWrite& write : lost) {
    if (!write.id.seq)
      event.direct.push_back(write.at.revision);
    else if (event.writes.empty() || event.writes.back() != write.id)
      event.writes.push_back(write.id);
  }
  event.text = fmt::format(
      "the coordinator's store was rolled back and lost {} acknowledged write{} of this agent{}{}",
      event.count(), event.count() == 1 ? "" : "s",
      complete ? "" : ", and older ones that it no longer has and cannot resend",
      step_.options().stored && !event.writes.empty()
          ? "; they are in its refused work until they are resent"
          : "");
  step_.deliver(std::move(event));
}

void AcknowledgedWrites::follow_decisions(const std::vector<ResendRange>& decisions) {
  if (decisions == decisions_ || !link_.check_can_write()) return;
  decisions_ = decisions;
  refused_.resend_lost(decisions);
}

}  // namespace waggle::agent_core
