#include "coordinator/writes/write_pipeline.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/check.h"
#include "base/excerpt.h"
#include "base/limits.h"
#include "coordinator/admission/claim_rights.h"
#include "coordinator/admission/dependencies.h"
#include "features/claims/claim_record.h"
#include "features/tasks/task.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/work_keys.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/detached.h"
#include "protocol/writes/dry_run.h"
#include "protocol/writes/request_note.h"
#include "protocol/writes/shape.h"
#include "resolver/overwrite.h"
#include "resolver/returned_value.h"

namespace waggle::coord {
namespace {

// Bounds the work of one message: many small writes may each touch a large value.
constexpr std::size_t kSubmitWorkBytes = std::size_t{8} << 20;
// An outcome's text may quote the input, and is stored until the writer confirms it.
constexpr std::size_t kOutcomeTextBytes = 2'048;
// What a swarm stores in longer notes during the time for which they are kept.
constexpr std::size_t kLongNotesBytes = std::size_t{64} << 20;
constexpr std::int64_t kNoRoomToWaitRetryMillis = 500;

// Null unless the mutation is a note.
const std::string* note_text(const Session& session, const Mutation& mutation) {
  if (session.role != Role::kClient || mutation.entries.size() != 1 ||
      mutation.entries.front().key.value() != kRequestNoteKey || !check_mutation(mutation))
    return nullptr;
  const auto* put = std::get_if<PutOp>(&mutation.entries.front().op);
  return put != nullptr && put->content == ContentType::kText ? &put->bytes : nullptr;
}

Outcome make_outcome(Code code, Reason reason, Revision head, std::string text) {
  Outcome outcome;
  outcome.code = code;
  outcome.reason = reason;
  outcome.revision = head;
  outcome.text = std::move(text);
  return outcome;
}

// What the outcome hands back: the put that conflicted, or all that a rejected mutation wrote.
std::optional<Register> value_to_return(ObjectResolver& objects, const Session& session,
                                        const Mutation& mutation, const Outcome& outcome) {
  if (objects.is_packed(mutation)) {
    const Result<Mutation> whole = objects.expand(session, mutation);
    return whole ? value_to_return(objects, session, *whole, outcome) : std::nullopt;
  }
  if (outcome.code == Code::kRejected) return returned_value(mutation.entries, outcome.key);
  const auto entry = std::ranges::find(mutation.entries, outcome.key, &Entry::key);
  const auto* put = entry != mutation.entries.end() ? std::get_if<PutOp>(&entry->op) : nullptr;
  return put != nullptr ? std::optional(Register{put->content, put->bytes}) : std::nullopt;
}

// The sign of the fewest bytes that the mutation can add. KeyWriter measures ordinary keys later. A
// message is refused for good instead, so that it does not hold up its sender's acknowledgements.
std::int64_t least_growth(const Mutation& mutation) {
  const std::string& key = mutation.entries.front().key.value();
  if (!is_counted_key(key) || dry_run_tally(mutation)) return 0;
  return is_own_key(key) ? 1 : -1;
}

bool lacks_room(const Outcome& outcome) {
  return outcome.reason == Reason::kStateFull || outcome.reason == Reason::kDiskFull ||
         outcome.reason == Reason::kMailboxFull;
}

// Whether a worker learns the outcome before it reports its task as done. A client waits for each
// write. An agent waits for the work that it adds.
bool is_awaited(const Session& session, const Mutation& mutation) {
  return session.role != Role::kMember ||
         work_role_of(mutation.entries.front().key.value()).is_queue;
}

bool follows(const MutationResult& run, const Mutation& mutation, const Outcome& outcome) {
  const std::uint64_t length = std::uint64_t{run.followers} + 1;
  return run.incarnation == mutation.incarnation &&
         run.seq.value() + length == mutation.seq.value() &&
         continues_run(run.outcome, length, outcome);
}

}  // namespace

void WritePipeline::on_submit(Session& session, const MessagePtr& message,
                              const Admitted& admitted) {
  if (waiting_.holds(session.id)) return waiting_.append(session.id, {message, admitted});
  if (run(session, get_as<Submit>(*message), admitted)) return;
  waiting_.add({session.id, std::exchange(write_, {}), {{message, admitted}}});
  waiting_.start_job();
}

bool WritePipeline::holds_answer(const Session& session, const MessagePtr& message) {
  if (waiting_.holds(session.id)) {
    waiting_.append(session.id, {message, {}});
    return true;
  }
  WaitingWrites::Write check;
  if (waiting_.full() || validate_offers(*message, check.jobs)) return false;
  waiting_.add({session.id, std::move(check), {{message, {}}}});
  waiting_.start_job();
  return true;
}

bool WritePipeline::validate_offers(const Message& answer, WriteJobs::Progress& progress) {
  if (!step_.options().has_worker) return true;
  jobs_.set_write(&progress);
  for (const Answer& one : get_as<StateResponse>(answer).answers)
    if (one.offer.value.bytes.size() > step_.options().inline_work_bytes)
      if (const JsonSchema* schema = rules_.schema_of(one))
        (void)jobs_.check(*schema, one.offer.value, {});
  jobs_.set_write(nullptr);
  return progress.wanted == nullptr;
}

// A write waits only for lower tickets, so one pass finds all that can proceed.
void WritePipeline::on_job_done(const JobPtr& job, std::vector<MessagePtr>& answers) {
  if (!waiting_.finish_job(job)) return;
  const auto work = [this] { return step_.group_bytes() + keys_.scanned_bytes(); };
  const std::size_t work_max = work() + kSubmitWorkBytes;
  WaitingWrites::Ticket from = 0;
  while (std::optional<WaitingWrites::Waiter> waiter = waiting_.take_ready(from)) {
    from = waiter->write.ticket + 1;
    resume(*std::move(waiter), answers);
    if (work() > work_max && !waiting_.empty()) return waiting_.pause();
  }
  waiting_.start_job();
}

void WritePipeline::resume(WaitingWrites::Waiter waiter, std::vector<MessagePtr>& answers) {
  for (; !waiter.messages.empty(); waiter.messages.pop_front()) {
    Session* const session = step_.sessions().by_id(waiter.session);
    if (session == nullptr) return;
    const auto& [message, admitted] = waiter.messages.front();
    if (!holds_alternative<Submit>(*message)) {
      if (!validate_offers(*message, waiter.write.jobs)) return waiting_.add(std::move(waiter));
      waiter.write = {};
      answers.push_back(message);
      continue;
    }
    write_ = std::exchange(waiter.write, {});
    if (run(*session, get_as<Submit>(*message), admitted)) continue;
    waiter.write = std::exchange(write_, {});
    return waiting_.add(std::move(waiter));
  }
}

Outcome WritePipeline::hold(const Mutation& mutation) {
  // A write whose first job has run is allowed to finish.
  if (waiting_.full() && write_.jobs.finished.empty()) {
    step_.count("overloaded");
  } else {
    write_.id = {mutation.incarnation, mutation.seq};
    for (const Entry& entry : mutation.entries) write_.keys.push_back(entry.key);
  }
  Outcome outcome = make_outcome(Code::kUnavailable, Reason::kTooMany, ledger_.head(),
                                 "too many large writes are waiting");
  outcome.retry_millis = kNoRoomToWaitRetryMillis;
  return outcome;
}

bool WritePipeline::run(Session& session, const Submit& submit, const Admitted& admitted) {
  ledger_.writers().confirm(session.agent, submit.confirmed, step_.rows());
  Submission submission{session, submit, admitted, step_.results_for(session),
                        step_.group_bytes() + keys_.scanned_bytes()};
  MutationReader reader(submit, buffers_);
  Incarnation incarnation;
  const std::uint64_t start = write_.position;
  turn_ = write_.ticket;
  const auto take_one = [&](const Mutation& mutation) {
    if (submission.processed < start) {
      ++submission.processed;
      return true;
    }
    const bool first = submission.processed == start || incarnation != mutation.incarnation;
    incarnation = mutation.incarnation;
    return (!first || begin(submission, incarnation)) && take(submission, mutation);
  };
  for (auto batch = reader.next(); !batch.empty(); batch = reader.next()) {
    for (const Mutation& mutation : batch)
      for (const Entry& entry : mutation.entries) ledger_.state().prefetch(entry.key);
    for (const Mutation& mutation : batch)
      for (const Entry& entry : mutation.entries) ledger_.state().prefetch_value(entry.key);
    if (!std::ranges::all_of(batch, take_one)) break;
  }
  if (committed_ > 0) step_.count("mutations_committed", std::exchange(committed_, 0));
  if (!write_.keys.empty()) return false;
  write_ = {};
  // Only a failed read leaves a bad status, so the session has not been closed.
  if (reader.status()) return true;
  step_.count("malformed_frames");
  if (step_.may_send_error_reply(session.peer))
    step_.send_error(session, {}, reader.status().error().code, reader.status().error().text);
  return true;
}

bool WritePipeline::begin(Submission& submission, Incarnation incarnation) {
  Session& session = submission.session;
  if (session.retired.contains(incarnation)) {
    step_.count("ignored_retired_writer");
    return false;
  }
  // A session remembers all its incarnations, so their number must be bounded.
  if (session.submitted.size() >= limits::kSessionIncarnations &&
      !session.submitted.contains(incarnation)) {
    step_.count("sessions_of_too_many_incarnations");
    step_.discard_results(session.id);
    step_.send_no_session(session.peer, session.id);
    step_.sessions().close(session.id);
    return false;
  }
  session.submitted.insert(incarnation);
  submission.confirmed = {};
  for (const OwnThrough& through : submission.submit.confirmed)
    if (through.incarnation == incarnation) submission.confirmed = through.seq;
  return true;
}

bool WritePipeline::take(Submission& submission, const Mutation& mutation) {
  std::vector<MutationResult>& results = submission.results;
  const auto stop = [&](Outcome outcome) {
    outcome.revision = ledger_.head();
    results.push_back({mutation.incarnation, mutation.seq, std::move(outcome)});
    return false;
  };
  // Reporting a gap makes the writer resend the rest at once.
  if (step_.group_bytes() + keys_.scanned_bytes() - submission.work_before > kSubmitWorkBytes) {
    step_.count("submits_cut");
    Outcome gap = make_outcome(Code::kGap, Reason::kNone, {}, "resend from this mutation");
    gap.expected = mutation.seq;
    return stop(std::move(gap));
  }
  if (submission.processed++ == submission.admitted.writes)
    return stop(submission.admitted.refused);
  const Submit& submit = submission.submit;
  if (const Epoch epoch = step_.epoch(ledger_.id()); submit.epoch != epoch)
    return stop(make_outcome(
        Code::kStale, Reason::kForeignEpoch, {},
        fmt::format("the write is addressed to epoch {:x}, this is epoch {:x}; join again",
                    submit.epoch.value(), epoch.value())));

  const bool packed = !submit.packed.empty();
  Outcome outcome = process(submission.session, mutation, submission.confirmed, packed);
  if (!write_.keys.empty()) {
    write_.position = submission.processed - 1;
    return false;
  }
  if (write_.ticket != WaitingWrites::kNoTicket) write_ = {};
  // After any other outcome, every later mutation would only report a gap.
  const bool proceed = outcome.final() || outcome.code == Code::kDuplicate;
  step_.add_group_bytes(wire_size(outcome));
  if (packed && !results.empty() && follows(results.back(), mutation, outcome))
    ++results.back().followers;
  else
    results.push_back({mutation.incarnation, mutation.seq, std::move(outcome)});
  return proceed;
}

Outcome WritePipeline::process(const Session& session, const Mutation& mutation, Seq confirmed,
                               bool checked) {
  const Revision head = ledger_.head();
  const Context& context = mutation.context;
  const Revision seen = ledger_.local_revision({context.epoch, context.seen});
  const Revision heard =
      ledger_.local_revision({context.epoch, std::max(context.heard, context.seen)});
  if (auto reply = check_sequence(session, mutation, confirmed, heard)) return *std::move(reply);
  if (const std::string* note = note_text(session, mutation); note != nullptr && step_.may_delete())
    return store_note(session, mutation, *note, heard);
  if (keys_.objects().is_packed(mutation)) {
    const Result<Mutation> whole = keys_.objects().expand(session, mutation);
    if (whole) return process(session, *whole, confirmed);
    if (whole.error().code == Code::kStale) {
      // A resend is never packed.
      Outcome resend = make_outcome(Code::kGap, Reason::kBaseLost, head, whole.error().text);
      resend.expected = mutation.seq;
      return resend;
    }
  }
  // The store was rolled back without a new epoch; `seen` is capped at the head.
  if (context.seen > head && context.epoch == step_.epoch(ledger_.id()))
    step_.count("contexts_beyond_head");
  const Purpose purpose =
      ledger_.capacity().is_short() ? purpose_of(session, mutation) : Purpose::kNewWork;
  const std::optional<Outcome> later = check_capacity(session, mutation, purpose);

  ledger_.set_cause(&session, &mutation, purpose);
  jobs_.set_write(&write_.jobs);
  Outcome outcome = later ? *later : apply(session, mutation, seen, confirmed, checked);
  if (!later && jobs_.must_wait()) {
    WAGGLE_CHECK(ledger_.head() == head, "a write committed before it asked for a job");
    outcome = hold(mutation);
  }
  jobs_.set_write(nullptr);
  ledger_.set_cause(nullptr, nullptr);
  if (lacks_room(outcome)) on_lack_of_room(session, mutation, heard, outcome);
  if (outcome.code == Code::kGap || outcome.code == Code::kUnavailable ||
      outcome.code == Code::kOverloaded)
    return outcome;
  WAGGLE_CHECK(outcome.final());
  if (!outcome.text.empty()) outcome.text = beginning_of(outcome.text, kOutcomeTextBytes);
  access_.audit_denial(session, outcome);
  filter_.redact(session, outcome);
  if (outcome.code != Code::kCommitted && mutation.entries.size() == 1)
    for (KeyspaceHandler* handler : handlers_)
      if (handler->owns(mutation.entries.front().key.value()))
        handler->on_refused(session, mutation, outcome);
  if (outcome.returned && outcome.code == Code::kRejected)
    outcome.returned = value_to_return(keys_.objects(), session, mutation, outcome);
  outcome.level = step_.options().level;
  (void)step_.clock().observe(mutation.hlc, step_.wall_millis());
  if (outcome.code == Code::kCommitted)
    ++committed_;
  else
    step_.count("mutations_refused");
  step_.add_group_bytes(wire_size(mutation));
  ledger_.writers().consume(session.agent, mutation.incarnation, mutation.seq, outcome, heard,
                            step_.wall_millis());
  if (mutation.remote) outboxes_.note_outcome(session, mutation, outcome);
  for (const Entry& entry : mutation.entries)
    if (entry.base.after_offer() != Hlc{} && session.role == Role::kMember &&
        check_key(entry.key.value()))
      spent_offers_.supersede(session, entry, outcome.revision);
  // A client has no queue.
  if (outcome.code != Code::kCommitted && session.role != Role::kClient)
    ledger_.writers().refused(session.agent, mutation);
  return outcome;
}

Outcome WritePipeline::store_note(const Session& session, const Mutation& mutation,
                                  const std::string& text, Revision heard) {
  if (step_.now() >= long_notes_until_) {
    long_notes_until_ = step_.now() + Millis{kClientRowMillis};
    long_notes_bytes_ = 0;
  }
  Outcome outcome = ledger_.unchanged();
  outcome.key = Key(kRequestNoteKey);
  outcome.text = beginning_of(
      text, long_notes_bytes_ < kLongNotesBytes ? kRequestNoteBytes : kOutcomeTextBytes);
  if (outcome.text.size() > kOutcomeTextBytes) long_notes_bytes_ += outcome.text.size();
  step_.add_group_bytes(wire_size(mutation));
  ledger_.writers().consume(session.agent, mutation.incarnation, mutation.seq, outcome, heard,
                            step_.wall_millis());
  return outcome;
}

std::optional<Outcome> WritePipeline::check_sequence(const Session& session,
                                                     const Mutation& mutation, Seq confirmed,
                                                     Revision heard) {
  const Revision head = ledger_.head();
  const Writers::Answer answer = ledger_.writers().turn_of(
      session.agent, mutation.incarnation, mutation.seq, confirmed, heard, ledger_.state().row());
  switch (answer.turn) {
    case Writers::Turn::kNext:
      break;
    case Writers::Turn::kRepeated:
      step_.count("mutations_repeated");
      if (answer.outcome != nullptr) {
        Outcome outcome = filter_.prepare_resend(session, *answer.outcome);
        if (outcome.returned)
          outcome.returned = value_to_return(keys_.objects(), session, mutation, outcome);
        return outcome;
      }
      return make_outcome(Code::kDuplicate, Reason::kNone, head,
                          "duplicate mutation; its result was already acknowledged");
    case Writers::Turn::kGap: {
      step_.count("gaps");
      Outcome outcome =
          make_outcome(Code::kGap, Reason::kNone, head,
                       fmt::format("expected mutation {} next", answer.expected.value()));
      outcome.expected = answer.expected;
      return outcome;
    }
    case Writers::Turn::kForgotten:
      step_.count("writers_forgotten");
      return make_outcome(Code::kStale, Reason::kWriterForgotten, head,
                          "this writer's record has expired; write again under a new incarnation");
    case Writers::Turn::kUnknown:
      step_.count("unknown_writes");
      return make_outcome(Code::kUnknown, Reason::kWriterForgotten, head,
                          "this write was not applied because it may duplicate a much earlier one; "
                          "read the state and write again");
    case Writers::Turn::kMaybeRefused:
      step_.count("unknown_writes");
      return make_outcome(Code::kUnknown, Reason::kWriterForgotten, head,
                          "this write was answered before, and may have been refused; read the "
                          "state before you write it again");
    case Writers::Turn::kBeyond:
      step_.count("overloaded");
      return make_outcome(
          Code::kOverloaded, Reason::kWindow, head,
          fmt::format("more than {} results, or results for too many processes, are unacknowledged",
                      limits::kWindow));
  }
  return std::nullopt;
}

// An agent's writes are ordered, so all those of a task's holder count as part of the task.
Purpose WritePipeline::purpose_of(const Session& session, const Mutation& mutation) const {
  if (std::ranges::none_of(mutation.entries, grows, &Entry::op)) return Purpose::kFinish;
  const Entry& entry = mutation.entries.front();
  const WorkRole role = work_role_of(entry.key.value());
  const TaskWrite kind = task_write_of(entry);
  const bool is_step = kind == TaskWrite::kStepStart || kind == TaskWrite::kStepResult;
  if (role.finishes != nullptr && !is_step &&
      role.finishes(entry.key.value(), entry.op,
                    register_in(ledger_.find(entry.key).get()) != nullptr))
    return Purpose::kFinish;
  if (works_on_task(session, keys_.gate().claims(),
                    role.unfenced ? std::nullopt : std::optional(mutation.work_token())))
    return role.is_queue && !is_step && kind != TaskWrite::kSpawn ? Purpose::kFollowUp
                                                                  : Purpose::kProgress;
  return role.starts ? Purpose::kStart : Purpose::kNewWork;
}

std::optional<Outcome> WritePipeline::check_capacity(const Session& session,
                                                     const Mutation& mutation, Purpose purpose) {
  const Revision head = ledger_.head();
  if (Capacity& capacity = ledger_.capacity(); capacity.is_short())
    if (auto later =
            capacity.admit(purpose, purpose == Purpose::kFinish ? 0 : least_growth(mutation)))
      return later;
  if (HlcClock::too_far_ahead(mutation.hlc, step_.wall_millis())) {
    step_.count("clocks_ahead");
    Outcome outcome = make_outcome(
        Code::kUnavailable, Reason::kClockAhead, head,
        fmt::format(
            "the writer's clock is {} ms ahead of the coordinator's, at most {} are allowed",
            static_cast<std::int64_t>(mutation.hlc.millis()) - step_.wall_millis(),
            HlcClock::kDriftMillis));
    outcome.coordinator_wall_millis =
        static_cast<std::uint64_t>(std::max<std::int64_t>(step_.wall_millis(), 0));
    return outcome;
  }
  // The margin is tried second, because finding the purpose scans the claims.
  if (const std::uint64_t bytes = bytes_to_detach(mutation);
      bytes > 0 && values_.make_room(bytes)) {
    purpose = purpose_of(session, mutation);
    if (purpose == Purpose::kFinish) return std::nullopt;
    if (Violation text =
            values_.make_room(bytes, margin_of(step_.options().detached_quota(), purpose))) {
      step_.count("overloaded");
      return make_outcome(Code::kOverloaded, Reason::kStateFull, head, *std::move(text));
    }
  }
  return std::nullopt;
}

// Deferring a task's write blocks a worker that could make room, so it is refused for good if that
// cannot go unnoticed. A write that was made before the claim is a producer's, and stays deferred.
void WritePipeline::on_lack_of_room(const Session& session, const Mutation& mutation,
                                    Revision heard, Outcome& outcome) {
  const Claims& claims = keys_.gate().claims();
  const FenceToken token = mutation.work_token();
  note_lack_of_room(ledger_.capacity(), session, claims, token);
  if (outcome.final() || !step_.may_delete() || !works_on_task(session, claims, token)) return;
  const auto precedes_write = [&](const Claim* claim) {
    const RecordPtr grant = ledger_.find(claim_key(claim->pattern));
    return works_on(session, *claim, token) && grant && grant->version <= heard;
  };
  if (!is_awaited(session, mutation) || std::ranges::none_of(claims.all(), precedes_write)) {
    outcome.text += "; this agent's task reports wait behind this write, so start another worker";
  } else if (check_mutation(mutation)) {
    outcome.code = Code::kRejected;
    outcome.key = mutation.entries.front().key;
    outcome.returned.emplace();  // its caller may have timed out
  }
}

std::uint64_t WritePipeline::bytes_to_detach(const Mutation& mutation) const {
  std::uint64_t bytes = 0;
  for (const Entry& entry : mutation.entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    if (put == nullptr || put->content == ContentType::kDetached) continue;
    const std::string& key = entry.key.value();
    const Keyspace* const space = keyspace_of(key);
    if (space != nullptr && space->detaches_above > 0 ? put->bytes.size() > space->detaches_above
                                                      : step_.detaches(key, entry.metadata))
      bytes += put->bytes.size();
  }
  for (const Entry& entry : mutation.entries)
    if (bytes > 0 && is_one_of<PutOp, DeleteOp>(entry.op))
      bytes -= std::min(bytes, values_.bytes_of(entry.key));
  return bytes;
}

// Permission to write a key must not be enough to erase the record of having done so.
std::optional<Outcome> WritePipeline::check_purges(const Session& session,
                                                   const Mutation& mutation) {
  for (const Entry& entry : mutation.entries) {
    if (!is_purge(entry.op)) continue;
    if (Violation text = access_.check(session, Act::kAdminister, entry.key.value()))
      return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
    const std::string& key = entry.key.value();
    if (is_own_key(key) && (!is_task_key(key) || key.starts_with(kTaskGroupKeys)))
      return ledger_.refusal(
          entry.key, Code::kRejected, Reason::kReserved,
          "claims, task groups, proposals, entities, messages and profiles cannot be purged");
  }
  return std::nullopt;
}

// An agent that was away during a deletion of its swarm returns to whichever now has the name.
std::optional<Outcome> WritePipeline::check_swarm(const Session& session,
                                                  const Mutation& mutation) {
  const Revision begins = ledger_.state().row().begins;
  if (!begins || session.role != Role::kMember) return std::nullopt;
  // A remote outbox may be older than the agent that sends its writes.
  Revision heard = mutation.remote.is_author ? Revision() : mutation.context.heard;
  for (const Entry& entry : mutation.entries)
    heard = std::max(heard, revision_seen(mutation, entry));
  heard = mutation.was_lost() ? mutation.resends->revision
                              : ledger_.local_revision({mutation.context.epoch, heard});
  if (!heard || heard >= begins) return std::nullopt;
  Outcome outcome = ledger_.refusal(
      mutation.entries.front().key, Code::kRejected, Reason::kBaseLost,
      fmt::format("swarm '{}' was deleted after this write was made; write it again if it is "
                  "meant for the new swarm of that name",
                  ledger_.id().value()));
  outcome.returned.emplace();
  return outcome;
}

std::optional<Outcome> WritePipeline::check_expiry(const Mutation& mutation) {
  for (const Entry& entry : mutation.entries) {
    const std::optional<std::int64_t> expiry = expiry_of(mutation, entry);
    if (!expiry || *expiry > step_.wall_millis()) continue;
    Outcome outcome =
        ledger_.refusal(entry.key, Code::kRejected, Reason::kExpired,
                        fmt::format("the write to '{}' expired {} ms before it could be applied",
                                    entry.key.value(), step_.wall_millis() - *expiry));
    outcome.returned.emplace();
    return outcome;
  }
  return std::nullopt;
}

std::optional<Outcome> WritePipeline::check_earlier_refusals(const Session& session,
                                                             const Mutation& mutation,
                                                             Seq confirmed) {
  if (!ledger_.writers().must_postpone(session.agent, mutation, confirmed)) return std::nullopt;
  step_.count("writes_postponed");
  Outcome resend = make_outcome(Code::kGap, Reason::kBaseLost, ledger_.head(),
                                "an earlier write was refused; rebuild this one and resend it");
  resend.conflict = ConflictKind::kDependencyChanged;
  resend.expected = mutation.seq;
  return resend;
}

Outcome WritePipeline::apply_to_keys(const Session& session, const Mutation& mutation,
                                     Author& author) {
  // A replica cannot patch a stub. A writer that has fetched the value must get the same answer.
  if (mutation.kind == MutationKind::kComputed)
    for (const Entry& entry : mutation.entries)
      if (stub_of(register_in(ledger_.find(entry.key).get())))
        return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid, kOnlyWholeWrites);
  if (std::ranges::none_of(mutation.entries, puts_stub))
    return keys_.apply(session, mutation, author);
  Mutation bound = mutation;
  if (std::optional<Outcome> missing = values_.bind(session, bound)) return *std::move(missing);
  return keys_.apply(session, bound, author);
}

Outcome WritePipeline::apply(const Session& session, const Mutation& mutation, Revision seen,
                             Seq confirmed, bool checked) {
  if (const Status shape = checked ? Status() : check_mutation(mutation); !shape)
    return make_outcome(Code::kRejected, Reason::kInvalid, ledger_.head(), shape.error().text);
  if (keys_.objects().is_packed(mutation))
    return make_outcome(Code::kRejected, Reason::kReserved, ledger_.head(), "the key is reserved");
  if (auto reply = mutation.remote ? outboxes_.check(session, mutation) : std::nullopt)
    return *std::move(reply);
  if (auto refusal = rules_.check_submit(session, mutation)) return *std::move(refusal);
  if (auto refusal = check_swarm(session, mutation)) return *std::move(refusal);
  if (auto reply = resends_.check(session.agent, mutation)) return *std::move(reply);
  if (auto refusal = check_expiry(mutation)) return *std::move(refusal);
  if (auto refusal = check_purges(session, mutation)) return *std::move(refusal);
  if (auto reply = check_earlier_refusals(session, mutation, confirmed)) return *std::move(reply);
  if (waiting_.blocks(mutation, turn_)) return hold(mutation);
  if (dry_run_tally(mutation)) return dry_runs_.answer(session, mutation);
  for (const Entry& entry : mutation.entries)
    if (auto refusal = check_dependencies(step_, ledger_, filter_, session, mutation.context.epoch,
                                          entry.dependencies))
      return *std::move(refusal);

  // The checks above ensure that a clear or a reserved key is the only entry.
  const Entry& first = mutation.entries.front();
  if (std::holds_alternative<ClearOp>(first.op)) {
    ledger_.clear({session.agent, mutation.incarnation, mutation.seq});
    access_.audit_admin(session, "clear",
                        fmt::format("deleted all keys at revision {}", ledger_.head().value()));
    return ledger_.committed();
  }
  Author& author = author_;
  Writer writer = writer_for(session, first.key, mutation.incarnation, mutation.seq);
  author.agent = std::move(writer.agent);
  author.client = author.agent == session.agent ? AgentId() : session.agent;
  author.incarnation = writer.incarnation;
  author.seq = mutation.seq;
  author.hlc = mutation.hlc;
  author.seen = seen;
  author.own_through = mutation.context.own_through;
  if (author.incarnation != mutation.incarnation)
    for (OwnThrough& own : author.own_through) own.incarnation = tag_as_client(own.incarnation);
  if (mutation.remote) outboxes_.set_author(session, mutation, author);
  author.appends = mutation.kind == MutationKind::kAppend;
  KeyspaceHandler* owner = nullptr;
  if (first.key.value().starts_with('~'))
    for (KeyspaceHandler* handler : handlers_)
      if (owner == nullptr && handler->owns(first.key.value())) owner = handler;
  Outcome outcome = owner != nullptr ? owner->apply(session, mutation, author)
                                     : apply_to_keys(session, mutation, author);
  resends_.note_outcome(session.agent, mutation, outcome);
  if (mutation.was_lost() && outcome.code == Code::kConflict)
    outcome.text =
        "this lost write may have built on another agent's, so it can help to resend it "
        "again after that one: " +
        outcome.text;
  for (const Entry& entry : mutation.entries) {
    if (outcome.code != Code::kCommitted || !is_purge(entry.op)) continue;
    resends_.note_purge(entry.key);  // also of a key that only a lost write has created
    if (!outcome.changed) continue;
    values_.on_purged(entry.key);
    for (KeyspaceHandler* handler : handlers_)
      if (const std::vector<Key> copies = handler->on_purged(entry.key); !copies.empty())
        outcome.text = fmt::format(
            "the value was also erased from proposals ({}); those that were open are cancelled",
            copies.size());
    access_.audit_admin(session, "purge",
                        fmt::format("erased the history of '{}'", entry.key.value()));
  }
  return outcome;
}

}  // namespace waggle::coord
