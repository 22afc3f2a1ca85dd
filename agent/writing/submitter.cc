#include "agent/writing/submitter.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "agent/reading/view.h"
#include "agent/writing/refused_work.h"
#include "base/patience.h"
#include "consensus/proposal_terms.h"
#include "features/tree/packed_write.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"

namespace waggle::agent_core {
namespace {

// A partial replica is stored only when its subscriptions are at one revision. Beyond this many
// outbox rows that wait for that, it is brought there.
constexpr std::size_t kUnstoredWritesMax = 1'024;
// Bounds the bytes in flight. One write may always be sent.
constexpr std::size_t kWindowBytes = std::size_t{4} << 20;
// A batch commits only once all of it has arrived, which for this size takes 4 s at 64 kbit/s.
constexpr std::size_t kBatchBytes = std::size_t{32} << 10;
static_assert(kBatchBytes <= limits::kSubmitBytes);
constexpr std::uint64_t kWindowAfterRefusal = 4;
static_assert(8 * kWindowBytes < limits::kPeerInboxBytes, "resent windows must fit too");

// A signed vote covers the proposal as this replica holds it.
void add_proposal_terms(const Replica& replica, Entry& vote) {
  const std::string_view id = parts_of_vote(vote.key.value()).first;
  const RecordPtr proposal = replica.find(Key(std::string(kProposalKeys).append(id)));
  if (const std::optional<Register> document = register_of(proposal.get()))
    add_metadata(vote.metadata, kTermsName, proposal_terms(document->bytes));
}

// Runs at each sending, because renumbering changes what is signed. Ed25519 is deterministic.
void sign(const AgentOptions& options, const Replica& replica, Mutation& mutation) {
  for (Entry& entry : mutation.entries)
    if (entry.key.value().starts_with(kVoteKeys)) add_proposal_terms(replica, entry);
  sign_puts(options.sign, options.swarm, options.agent, mutation);
}

}  // namespace

Submitter::Submitter(Step& step, SessionLink& link, Follower& follower, ClaimClient& claims,
                     Outbox& outbox)
    : step_(step),
      link_(link),
      follower_(follower),
      claims_(claims),
      outbox_(outbox),
      rebuilder_(step, link, follower, outbox),
      resend_millis_(step.options().resend_millis) {}

void Submitter::connect(ReceivedVersions& received) {
  received_ = &received;
  received.set_listener(
      [this](const Key& key, Reception reception, Revision at, const auto& field) {
        rebuilder_.doubts().on_reception(key, reception, at, field);
      });
}

void Submitter::start() {
  drop_reflected_writes();
  rebuilder_.start();
}

// ---- sending -----------------------------------------------------------------------------------

void Submitter::on_welcome(const Welcome& welcome) {
  check_clock(welcome.wall_millis, link_.asked_at());
  // Without a state, no epoch shows a restore. The first state has all writes that were not lost.
  if (!follower_.replica().holds_state()) outbox_.limit_decisions(welcome.head);
  sent_ = {};
  resend_millis_ = step_.options().resend_millis;
  answered_in_session_.clear();
  gap_.reset();
  probe_after_.reset();
  window_closed_ = false;
  reported_delay_.reset();
  resend_at_ = Instant::never();
  submit_wanted_ = true;
}

void Submitter::tick() {
  rebuilder_.doubts().enforce_limits();
  if (!window_closed_) resend_at_ = step_.after_transfers(resend_at_);
  if (step_.now() < resend_at_) return;
  resend_at_ = Instant::never();
  window_closed_ = false;
  timed_out_ = true;
  if (gap_ && std::exchange(gap_->repeated, false)) sent_ = std::min(sent_, gap_->resend_after);
  submit_wanted_ = true;
  resend_millis_ =
      std::max(resend_millis_, std::min(resend_millis_ * 2, 8 * step_.options().resend_millis));
  step_.count("resends");
}

void Submitter::finish() {
  using Sending = Follower::Sending;
  outbox_.update_rows(follower_.stored_revision(), step_.rows());
  if (outbox_.kept_rows() > outbox_.size() + kUnstoredWritesMax) follower_.reach(link_.head(), 0);
  const bool wanted = std::exchange(submit_wanted_, false);
  const Sending sending = follower_.take_sending();
  if (sending == Sending::kNow || (wanted && sending == Sending::kAsWritten)) submit();
}

void Submitter::submit() {
  // After a restore, sequence numbers are valid only once the replica has caught up.
  if (!link_.welcomed() || window_closed_ || follower_.history_outdated()) return;
  const Pending* first = outbox_.first_unanswered();
  if (first == nullptr) {
    resend_at_ = Instant::never();
    return;
  }
  const Outbox::Place begin = outbox_.place_of(*first);
  const Outbox::Place before{begin.order, Seq(begin.seq.value() - 1)};
  if (sent_.order != begin.order) sent_ = before;
  sent_ = std::max(sent_, before);
  if (sent_ == before) waiting_since_ = step_.now();
  const auto in_flight = [&] { return sent_.seq.value() - before.seq.value(); };
  // Only the first batch is repeated, because a slow link may still be carrying the rest. If more
  // was lost, the coordinator reports a gap.
  if (std::exchange(timed_out_, false) && sent_ > before) {
    const std::vector<Pending*> batch = outbox_.to_send(before, in_flight(), kBatchBytes);
    send_batch(batch, SendOrder::kIfIdle);
    if (!batch.empty()) probe_after_ = outbox_.place_of(*batch.back());
  } else if (probe_after_ && before >= *probe_after_) {
    probe_after_.reset();
    if (sent_ > before) probe_for_gap();
  }
  // A small outbox cannot fill the window, so its bytes are not added up.
  std::size_t bytes = outbox_.bytes() < kWindowBytes ? 0 : outbox_.bytes_between(before, sent_);
  while (bytes < kWindowBytes && in_flight() < window_) {
    const std::vector<Pending*> batch = outbox_.to_send(sent_, window_ - in_flight(), kBatchBytes);
    if (batch.empty()) break;
    for (const Pending* pending : batch) bytes += pending->bytes;
    send_batch(batch);
    sent_ = outbox_.place_of(*batch.back());
  }
  if (resend_at_ == Instant::never()) resend_at_ = step_.in_about(resend_millis_);
}

bool Submitter::awaits_outcome(const Key& key, std::uint64_t before_call) const {
  return outbox_.unanswered() > 0 &&
         std::ranges::any_of(outbox_.writes_of(key), [&](const Pending* write) {
           return !write->answered && write->call < before_call;
         });
}

// A gap is only reported in answer to a later write, so this repeats the last one sent. Otherwise
// each lost batch at the end would wait for its own timeout, and each timeout is longer.
void Submitter::probe_for_gap() {
  Pending* const last = outbox_.find(outbox_.first_unanswered()->mutation.incarnation, sent_.seq);
  if (last != nullptr && !last->answered) send_batch({last}, SendOrder::kIfIdle);
}

void Submitter::send_batch(const std::vector<Pending*>& batch, SendOrder order) {
  Submit submit;
  submit.session = link_.session();
  submit.epoch = link_.epoch();
  submit.confirmed = outbox_.confirmed();
  submit.mutations.reserve(batch.size());
  for (Pending* pending : batch) {
    pending->sent = true;
    submit.mutations.push_back(outgoing(*pending));
  }
  step_.count("submits");
  link_.send(make_message(std::move(submit)), order);
}

Mutation Submitter::outgoing(const Pending& pending) {
  Mutation mutation = pending.mutation;
  if (pending.remote) mutation.resends = pending.remote->lost_at;
  if (pending.intent.superseded || pending.sent_as_withdrawn()) {
    mutation.kind = MutationKind::kWithdrawn;
    make_unsatisfiable(mutation);
    for (Entry& entry : mutation.entries)
      if (puts_stub(entry)) entry.op = DeleteOp{};  // or the coordinator would wait for its bytes
    if (exceeds_group(mutation.entries)) mutation.entries.resize(1);
  }
  for (Entry& entry : mutation.entries) {
    if (pending.made_in != link_.session()) entry.base.online = false;
    // The id of an earlier process's offer must not supersede the offers of this one.
    if (auto* overwrite = std::get_if<BaseDetails::Overwrite>(&entry.base.subject);
        overwrite != nullptr && (pending.call == 0 || mutation.resends))
      overwrite->after_offer = std::min(overwrite->after_offer, Hlc{1});
  }
  if (step_.options().sign) sign(step_.options(), follower_.replica(), mutation);
  // Outside the subscriptions, a write acts on the current value, as a command does. One that has
  // waited offline keeps its old context.
  if (pending.made_in == link_.session())
    for (std::size_t i = 0; i < pending.blind.size(); ++i)
      if (pending.blind[i]) mutation.entries[i].seen = kSeenEverything;
  const Key& key = pending.mutation.entries.front().key;
  if (!tree::is_tree_key(key)) return mutation;
  // Only the first attempt is packed, so any resend also covers a base that the coordinator lacks.
  const Outbox::Place place = outbox_.place_of(pending);
  if (place <= packed_through_) return mutation;
  packed_through_ = place;
  if (auto packed = tree::pack_write(mutation.entries, follower_.replica().find(key).get()))
    mutation.entries = {*std::move(packed)};
  return mutation;
}

// ---- results -----------------------------------------------------------------------------------

Revision Submitter::revision_needed(const SubmitResult& result) const {
  Revision needed;
  for (const auto& [incarnation, seq, outcome, followers] : result.results) {
    // Writes with an unknown outcome leave the view, so the replica must have those that committed.
    const bool ends = outcome.final() || outcome.reason == Reason::kWriterForgotten;
    const Pending* const pending = ends ? outbox_.find(incarnation, seq) : nullptr;
    if (pending == nullptr || pending->answered) continue;
    // A task report or a vote can commit further keys, and the view cannot predict a task's record.
    const Entry& first = pending->mutation.entries.front();
    const std::string& key = first.key.value();
    const bool decides = is_decision_key(key) ||
                         (is_task_key(key) && (pending->mutation.fence || changes_task(first.op)));
    // The outcome names a key if the value was merged or only partly applied.
    if (outcome.code != Code::kCommitted || !outcome.key.empty() || decides)
      needed = std::max(needed, outcome.revision);
  }
  return needed;
}

void Submitter::handle(const SubmitResult& result) {
  if (result.epoch != link_.epoch()) return;
  bool progress = false;
  for (const MutationResult& one : result.results) {
    const Outcome& outcome = one.outcome;
    Pending* pending = outbox_.find(one.incarnation, one.seq);
    if (pending == nullptr || pending->answered) {
      step_.count("ignored_second_result");
      continue;
    }
    if (must_wait(*pending, outcome)) {
      step_.count("ignored_early_refusal");
      continue;
    }
    if (outcome.final() || outcome.code == Code::kDuplicate) {
      if (pending->sent_as_withdrawn() && outcome.final() && outcome.code != Code::kCommitted)
        settle(*pending, withdrawn_outcome(*pending, outcome));
      else
        settle(*pending, outcome);
      Seq& answered = answered_in_session_[one.incarnation];
      answered = std::max(answered, one.seq);
      progress = true;
      continue;
    }
    rebuilder_.rebuild(*received_);
    if (outcome.code == Code::kStale && outcome.reason == Reason::kForeignEpoch)
      return link_.rejoin(outcome.code, outcome.text);
    if (outcome.code == Code::kGap) {
      on_gap(one);
      continue;  // the results of a resend can follow in the same message
    }
    if (outcome.code == Code::kStale || outcome.code == Code::kUnknown) {
      abandon_incarnation(one.incarnation, outcome);
    } else {
      pending->awaits_room =
          outcome.reason == Reason::kStateFull || outcome.reason == Reason::kDiskFull;
      on_postponed(*pending, outcome);
    }
    break;
  }
  rebuilder_.rebuild(*received_);
  if (progress) on_progress();
}

// Later writes are rebuilt in the order of the refusals. If an earlier result was lost, both are
// asked for again.
bool Submitter::must_wait(const Pending& pending, const Outcome& outcome) const {
  return outcome.final() && outcome.code != Code::kCommitted &&
         outbox_.first_unanswered() != &pending && rebuilder_.has_dependents(pending);
}

// A duplicate is a write whose outcome an earlier process received and lost in a power failure.
// That process may have reported it as committed, so it stays in the view until the replica has it.
bool Submitter::counts_as_committed(const Pending& pending, const Outcome& outcome) {
  return outcome.code == Code::kCommitted ||
         (outcome.code == Code::kDuplicate && pending.in_view());
}

void Submitter::settle(Pending& pending, const Outcome& outcome) {
  std::vector<Delivery> lost_claims;
  // The application knows nothing of an earlier process's report, so its claim counts as lost.
  if (pending.request) lost_claims = claims_.own().reported(pending.mutation, outcome);
  WriteSettled settled{pending.request, pending.mutation.incarnation, pending.mutation.seq,
                       outcome};
  settled.queued_as = pending.intent.queued_as;
  rebuilder_.repeat_if_overtaken(pending, outcome);
  report_partial_loss(settled.outcome);
  hand_back_if_needed(pending, settled);
  if (outcome.code == Code::kCommitted && outcome.changed && pending.mutation.fence &&
      is_task_key(pending.mutation.entries.front().key.value()))
    step_.notify(&Component::on_own_commit, outcome.revision);
  if (outcome.code != Code::kCommitted && outcome.code != Code::kDuplicate)
    step_.count("writes_refused");
  // The coordinator forgets an earlier incarnation once heartbeats stop listing it. If its rows
  // reappeared after a crash, they would be applied again.
  if (settled.incarnation != outbox_.incarnation()) step_.require_sync();
  // Only its outcome puts a conditional write in the view, so that must survive a power failure.
  if (pending.conditional && outcome.code == Code::kCommitted) step_.require_sync();
  outbox_.answer(settled.incarnation, settled.seq, outcome.revision,
                 counts_as_committed(pending, outcome), step_.rows(),
                 must_keep_row(pending, outcome));
  if (!pending.intent.superseded) step_.deliver(std::move(settled));
  rebuilder_.note(pending, outcome);
  step_.deliver_all(std::move(lost_claims));
}

// True if only the outbox row would keep this write in the view after a restart.
bool Submitter::must_keep_row(const Pending& pending, const Outcome& outcome) const {
  return step_.options().stored && counts_as_committed(pending, outcome) &&
         (outcome.changed || outcome.code == Code::kDuplicate) &&
         outcome.revision > follower_.stored_revision() &&
         std::ranges::any_of(pending.mutation.entries,
                             [this](const Entry& entry) { return follower_.covers(entry.key); });
}

void Submitter::on_gap(const MutationResult& result) {
  const Incarnation incarnation = result.incarnation;
  const Outcome& outcome = result.outcome;
  step_.count("gaps");
  const auto answered = answered_in_session_.find(incarnation);
  if (answered != answered_in_session_.end() && answered->second >= outcome.expected)
    return step_.count("ignored_old_gap");
  const Pending* expected = outbox_.find(incarnation, outcome.expected);
  if (expected == nullptr || expected->answered) return abandon_incarnation(incarnation, outcome);
  const Outbox::Place before = outbox_.before(incarnation, outcome.expected);
  // Every later batch reports the same gap, and does so again if the missing batch is refused
  // again. Answering each report would flood a coordinator that is already in trouble. A gap in
  // answer to the expected write itself asks for that write in another form.
  if (gap_ && gap_->resend_after == before && result.seq != outcome.expected) {
    gap_->repeated = true;
    return;
  }
  gap_ = Gap{before};
  sent_ = before;
  submit_wanted_ = true;
  if (outcome.conflict != ConflictKind::kDependencyChanged) return;
  // The write waits until an earlier refusal is confirmed, whose result may have been lost. More
  // refusals may follow, and each would discard a whole window.
  sent_ = {};
  window_ = kWindowAfterRefusal;
}

void Submitter::handle(const UploadFailedCommand& failure) {
  Pending* const write = outbox_.find(failure.write.incarnation, failure.write.seq);
  if (write != nullptr && !write->answered) write->withdrawn_for = failure.error;
}

// A temporary refusal. Nothing later can commit until this write is sent again.
void Submitter::on_postponed(const Pending& pending, const Outcome& outcome) {
  if (outcome.reason == Reason::kClockAhead) {
    const auto there = static_cast<std::int64_t>(outcome.coordinator_wall_millis);
    // The write may have been given a new timestamp since.
    if (!HlcClock::too_far_ahead(pending.mutation.hlc, there))
      return step_.count("ignored_old_clocks");
    step_.note_coordinator_clock(there, waiting_since_);
    correct_future_timestamps();
  } else if (std::exchange(reported_delay_, outcome.reason) != outcome.reason) {
    link_.report_delay(outcome);
  }
  window_closed_ = outcome.reason != Reason::kClockAhead;
  sent_ = outbox_.before(pending.mutation.incarnation, pending.mutation.seq);
  resend_at_ = step_.in_about(resend_millis_);
  submit_wanted_ = !window_closed_;
  if (outcome.retry_millis <= 0) return;
  resend_at_ = step_.in(outcome.retry_millis);
  UploadWanted upload{{pending.mutation.incarnation, pending.mutation.seq}};
  for (const Entry& entry : pending.mutation.entries)
    if (const std::optional<Stub> stub = stub_of(entry.op); stub && stub->queued)
      upload.values.emplace_back(entry.key, *stub);
  if (upload.values.empty()) {
    step_.count("writes_over_limit");
  } else {
    step_.deliver(std::move(upload));
  }
  rate_limited_ = true;
  window_ = std::max<std::uint64_t>(window_ / 2, 1);
}

void Submitter::on_progress() {
  gap_.reset();
  if (!window_closed_) window_ = std::min<std::uint64_t>(window_ * 2, limits::kWindow / 2);
  // Under a rate limit, progress and refusals alternate until the outbox is empty.
  if (!window_closed_ && (!rate_limited_ || outbox_.unanswered() == 0)) {
    rate_limited_ = false;
    if (std::exchange(reported_delay_, std::nullopt))
      link_.report(link_.state(), Code::kCommitted, {});
  }
  resend_millis_ =
      patience_after(step_.now() - waiting_since_, Millis{step_.options().resend_millis}).count;
  waiting_since_ = step_.now();
  if (!window_closed_)
    resend_at_ = outbox_.unanswered() > 0 ? step_.in_about(resend_millis_) : Instant::never();
  drop_reflected_writes();
  submit_wanted_ = true;
}

void Submitter::drop_reflected_writes() {
  if (follower_.subscriptions() == nullptr)
    return outbox_.drop_reflected(follower_.replica().cursor().revision);
  outbox_.drop_reflected_if([this](const Key& key, Revision decided_at) {
    return follower_.await_revision(key, decided_at);
  });
}

// ---- lost histories ----------------------------------------------------------------------------

// The coordinator has forgotten this incarnation. Writes that may have reached it are reported as
// unknown, and the others are renumbered.
void Submitter::abandon_incarnation(Incarnation incarnation, const Outcome& outcome) {
  step_.count("writers_given_up");
  Outcome unknown;
  unknown.code = Code::kUnknown;
  unknown.reason = outcome.reason;
  unknown.revision = follower_.replica().cursor().revision;
  unknown.text = "the outcome of this write is unknown; read the key before retrying";
  std::vector<Seq> sent;
  outbox_.for_each([&](Pending& pending) {
    if (!pending.answered && pending.mutation.incarnation == incarnation &&
        (pending.sent || outcome.code == Code::kUnknown))
      sent.push_back(pending.mutation.seq);
  });
  for (const Seq seq : sent) settle(*outbox_.find(incarnation, seq), unknown);
  rebuilder_.rebuild(*received_);
  renumber([&](const Pending& pending) { return pending.mutation.incarnation == incarnation; });
  drop_reflected_writes();
}

// Refused work that is being sent again stays apart from the application's writes.
void Submitter::renumber(const std::function<bool(const Pending&)>& chosen) {
  std::vector<Incarnation> resends;
  outbox_.for_each([&](const Pending& pending) {
    if (pending.mutation.resends && !std::ranges::contains(resends, pending.mutation.incarnation))
      resends.push_back(pending.mutation.incarnation);
  });
  for (const Incarnation incarnation : resends)
    renumber_together([&](const Pending& pending) {
      return pending.mutation.incarnation == incarnation && chosen(pending);
    });
  renumber_together(
      [&](const Pending& pending) { return !pending.mutation.resends && chosen(pending); });
}

void Submitter::renumber_together(const std::function<bool(const Pending&)>& chosen) {
  std::vector<OwnThrough> moved;
  outbox_.for_each([&](const Pending& pending) {
    if (!pending.answered && chosen(pending))
      moved.push_back({pending.mutation.incarnation, pending.mutation.seq});
  });
  outbox_.renumber(step_.random().id<Incarnation>(), chosen, step_.rows());
  Seq seq;
  for (const OwnThrough& old : moved) {
    seq = seq.next();
    received_->note_renumbered(old, outbox_.find(outbox_.incarnation(), seq)->mutation);
  }
  step_.require_sync();
  sent_ = {};
  submit_wanted_ = true;
}

void Submitter::on_rolled_back(Revision /*head*/) {
  outbox_.forget_decisions(step_.rows());
}

// Writes that the new history contains keep their numbers, so that their outcomes are reported.
void Submitter::on_epoch_changed(const std::vector<OwnThrough>& applied) {
  step_.count("epochs_changed");
  outbox_.forget_decisions(step_.rows());
  renumber([&](const Pending& pending) {
    return !includes_write(applied, {pending.mutation.incarnation, pending.mutation.seq});
  });
}

void Submitter::resend(std::vector<Mutation> writes) {
  if (writes.empty()) return;
  const auto incarnation = step_.random().id<Incarnation>();
  // These go behind any write that awaits a claim request, so that request must not wait for them.
  std::uint64_t call = 0;
  outbox_.for_each([&](const Pending& pending) {
    if (pending.awaits_claim) call = std::max(call, pending.call);
  });
  outbox_.begin(incarnation);
  for (Mutation& write : writes) {
    Context& context = write.context;
    // It is a new write, which the coordinator must not take for a repetition of a forgotten one.
    context.heard = std::max(follower_.replica().cursor().revision, link_.head());
    if (context.own_through.size() == limits::kOwnThrough) context.own_through.pop_back();
    if (outbox_.last()) context.own_through.push_back({incarnation, outbox_.last()});
    Pending& pending = outbox_.add(std::move(write), {}, true, step_.rows());
    pending.call = call;
    rebuilder_.note_added(pending);
    step_.deliver(WriteQueued{{}, incarnation, pending.mutation.seq});
  }
  outbox_.begin(step_.random().id<Incarnation>());
  step_.count("writes_resent", writes.size());
  step_.require_sync();
  submit_wanted_ = true;
}

// ---- the clock ---------------------------------------------------------------------------------

void Submitter::check_clock(std::int64_t there, Instant asked) {
  if (there <= 0) return;
  const std::int64_t change = step_.note_coordinator_clock(there, asked);
  // Before the first state, no earlier measurement can have been better.
  if (change != 0 && !follower_.replica().holds_state()) shift_timestamps(change);
  if (HlcClock::too_far_ahead(step_.hlc().last(), there)) correct_future_timestamps();
}

void Submitter::shift_timestamps(std::int64_t millis) {
  replace_timestamps([millis](Hlc hlc) { return shifted(hlc, millis); });
  step_.notify(&Component::on_clock_reset, millis);
}

void Submitter::correct_future_timestamps() {
  const Hlc now = HlcClock().tick(step_.wall_millis());
  replace_timestamps([&](Hlc hlc) { return hlc > now ? step_.timestamp() : hlc; });
  step_.notify(&Component::on_clock_reset, std::int64_t{0});
}

void Submitter::replace_timestamps(const std::function<Hlc(Hlc)>& corrected) {
  step_.count("clock_shifts");
  step_.hlc() = HlcClock();
  outbox_.for_each([&](Pending& pending) {
    Hlc& hlc = pending.mutation.hlc;
    if (pending.answered) return;
    hlc = corrected(hlc);
    (void)step_.hlc().observe(hlc, step_.wall_millis());
    outbox_.store_again(pending, step_.rows());
  });
  step_.require_sync();
}

}  // namespace waggle::agent_core
