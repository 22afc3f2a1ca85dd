// Commands of the application, submits and their results.

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "base/check.h"
#include "base/glob.h"
#include "base/patience.h"
#include "consensus/claim_record.h"
#include "consensus/decision_keys.h"
#include "consensus/proposal_terms.h"
#include "protocol/shape.h"
#include "protocol/tree_keys.h"

namespace waggle {
namespace {

constexpr std::size_t kAcknowledgedKept = 1'024;
// Of writes under way, beside the bound on their number; one may always go.
constexpr std::size_t kWindowBytes = std::size_t{4} << 20;
static_assert(8 * kWindowBytes < limits::kPeerInboxBytes, "sent again it finds room too");

// All of this process, also those that the cursor is beyond.
void know_all_of(Incarnation incarnation, Seq last, Context& context) {
  if (!last) return;
  for (OwnThrough& own : context.own_through) {
    if (own.incarnation != incarnation) continue;
    own.seq = std::max(own.seq, last);
    return;
  }
  if (context.own_through.size() >= limits::kOwnThrough) context.own_through.pop_back();
  context.own_through.push_back({incarnation, last});
}

}  // namespace

void Agent::on_command(const Command& command) {
  if (const auto* write_command = std::get_if<WriteCommand>(&command)) {
    write(*write_command);
  } else if (const auto* update_command = std::get_if<UpdateCommand>(&command)) {
    update(*update_command);
  } else if (const auto* ephemeral_command = std::get_if<EphemeralCommand>(&command)) {
    ephemeral(*ephemeral_command);
  } else if (const auto* claim_command = std::get_if<ClaimCommand>(&command)) {
    claim(*claim_command);
  } else if (const auto* presence_command = std::get_if<PresenceCommand>(&command)) {
    submit_presence(*presence_command);
  } else if (const auto* realtime_command = std::get_if<RealtimeCommand>(&command)) {
    submit_realtime(*realtime_command);
  } else if (const auto* read_command = std::get_if<ReadCommand>(&command)) {
    read(*read_command);
  } else if (const auto* tree_command = std::get_if<TreeCommand>(&command)) {
    on_tree_command(*tree_command);
  } else if (const auto* offer_command = std::get_if<OfferCommand>(&command)) {
    offer(*offer_command);
  } else if (const auto* reply_command = std::get_if<StateReplyCommand>(&command)) {
    reply(*reply_command);
  } else if (const auto* sync_command = std::get_if<SyncCommand>(&command)) {
    sync(*sync_command);
  } else if (const auto* subscription = std::get_if<SubscriptionCommand>(&command)) {
    if (const Status done = change_subscriptions(*subscription); !done)
      tell(CommandFailed{subscription->request, done.error()});
  } else if (const auto* catch_up = std::get_if<CatchUpCommand>(&command)) {
    if (link_ == Link::kEnded) {
      tell(CommandFailed{catch_up->request, {Code::kUnavailable, "the agent has left the swarm"}});
    } else if (catch_ups_.size() >= limits::kWaitingRequests) {
      tell(CommandFailed{catch_up->request,
                         {Code::kOverloaded, "too many pending catch-up requests; retry later"}});
    } else {
      catch_ups_.push_back(catch_up->request);
      if (attached_ && !pull_ && !partial_ && !options_.interval)
        begin_pull(!replica_.holds_state());
    }
  } else if (const auto* status_command = std::get_if<StatusCommand>(&command)) {
    status(status_command->request);
  } else if (std::holds_alternative<LeaveCommand>(command) && link_ != Link::kEnded) {
    if (welcomed()) say_goodbye();
    end(Code::kCommitted, "left");
  }
}

// With a last beat, so that the coordinator keeps no result that is known here. One that lists no
// writer lets it forget this agent's writes altogether.
void Agent::say_goodbye() {
  const bool wrote_all = outbox_.unanswered() == 0;
  if (wrote_all && outbox_.last()) {
    // Safety: what was answered must not come back from the disk and be sent once more. Its rows
    // were taken off without a sync; a batch with one, and with a row, syncs them too.
    rows().emplace_back(IdentityRow{options_.swarm, options_.agent, token_});
    actions_->persist.sync = true;
  }
  beat(wrote_all ? std::vector<Incarnation>{} : outbox_.incarnations());
  up(make_message(Bye{session_}));
}

Status Agent::may_write() const {
  if (link_ == Link::kEnded)
    return failed(Code::kUnavailable, "cannot write: the agent has left the swarm");
  if (options_.role != Role::kMember)
    return failed(Code::kDenied,
                  fmt::format("the role {} can't write; join as a member", to_text(options_.role)));
  return {};
}

void Agent::write(const WriteCommand& command) {
  const auto refuse = [&](Code code, std::string text) {
    tell(CommandFailed{command.request, {code, std::move(text)}});
  };
  if (const Status may = may_write(); !may) return refuse(may.error().code, may.error().text);
  if (const Status shape = check_entries(command.entries); !shape)
    return refuse(shape.error().code, shape.error().text);
  if (outbox_.unanswered() >= limits::kOutboxEntries || outbox_.bytes() >= limits::kOutboxBytes ||
      outbox_.size() >= 2 * limits::kOutboxEntries)
    return refuse(Code::kOverloaded,
                  fmt::format("the outbox is full: {} writes ({} bytes) are pending; retry when "
                              "the agent has caught up with the coordinator",
                              outbox_.size(), outbox_.bytes()));
  for (const Entry& entry : command.entries)
    if (is_claim_key(entry.key.value()))
      return refuse(
          Code::kRejected,
          fmt::format("'{}': keys that begin with '{}' are reserved; use the claim operations",
                      entry.key.value(), kClaimKeys));
  const Result<Revision> seen = revision_seen(command.entries);
  if (!seen) return refuse(seen.error().code, seen.error().text);
  Mutation mutation;
  mutation.fence = command.fence;
  if (!mutation.fence) {
    Result<FenceToken> own = claims_.fence_of(command.entries);
    if (!own) return refuse(own.error().code, std::move(own.error().text));
    mutation.fence = *own;
  }
  mutation.entries = command.entries;
  mutation.hlc = hlc_.tick(wall());
  const bool has_context = replica_.holds_state();
  if (has_context) {
    mutation.context.epoch = replica_.cursor().epoch;
    mutation.context.seen = *seen;
    mutation.context.own_through = outbox_.own_through();
    if (partial_) know_all_of(outbox_.incarnation(), outbox_.last(), mutation.context);
  }
  if (command.as_of) {
    const Cursor held{replica_.cursor().epoch, *seen};
    if (!std::ranges::all_of(command.entries, is_edit, &Entry::op) &&
        !tree::is_mergeable(command.entries.front().key))
      return refuse(Code::kRejected, "as_of applies only to text and list edits");
    if (!has_context || (command.as_of->epoch && command.as_of->epoch != held.epoch) ||
        command.as_of->revision > held.revision)
      return refuse(
          Code::kRejected,
          fmt::format("as_of {}: expected a revision that the agent has received ({})",
                      command.as_of->epoch ? to_text(*command.as_of)
                                           : fmt::to_string(command.as_of->revision.value()),
                      has_context ? "at most " + to_text(held) : "none yet"));
    mutation.context.seen = command.as_of->revision;
    know_all_of(outbox_.incarnation(), outbox_.last(), mutation.context);
  }
  claims_.reports(mutation);
  const Pending& pending = outbox_.add(std::move(mutation), command.request, has_context, rows());
  actions_->persist.sync = true;
  tell(WriteQueued{command.request, pending.mutation.incarnation, pending.mutation.seq});
  submit_wanted_ = true;
}

// It builds on own writes before it, also on those whose condition waits for its answer: if such a
// one is refused, what was made of it must not stand.
void Agent::update(const UpdateCommand& command) {
  if (const Status held = check_held(command.key); !held)
    return tell(CommandFailed{command.request, held.error()});
  const std::vector<const Pending*> before = outbox_.hoped_for(command.key);
  const RecordPtr standing = with(command.key, before);
  Result<std::vector<Entry>> entries = command.make(standing.get());
  if (!entries) return tell(CommandFailed{command.request, std::move(entries.error())});
  const bool hopes =
      std::ranges::any_of(before, [](const Pending* pending) { return !pending->in_view(); });
  for (Entry& entry : *entries) {
    const bool builds_on = hopes && entry.key == command.key && !is_edit(entry.op) &&
                           !std::holds_alternative<ExpectVersion>(entry.expect) &&
                           !std::holds_alternative<ExpectMine>(entry.expect);
    if (!builds_on) continue;
    const Mutation& last = before.back()->mutation;
    if (last.incarnation != outbox_.incarnation())
      return tell(CommandFailed{command.request,
                                {Code::kUnavailable,
                                 "this update depends on a pending write from an earlier process; "
                                 "retry when that write is settled"}});
    entry.expect = ExpectMine{last.seq};
  }
  write(WriteCommand{command.request, *std::move(entries), {}, command.fence});
}

bool Agent::needs_first_state(const ReadCommand& command) const {
  if (replica_.holds_state()) return held_scope_ != 0;
  if (command.keys.empty()) return view_all(command.glob).empty();
  return std::ranges::any_of(command.keys, [this](const Key& key) {
    return outbox_.overlay(key).empty() && !ephemeral_.pending(key) && !ephemeral_.find(key);
  });
}

std::string Agent::why_unanswered(const ReadCommand& command) const {
  if (partial_ && command.at_least <= replica_.cursor().revision)
    return "the coordinator has not delivered or confirmed the subscribed keys";
  if (!command.at_least) return "the agent has not received the swarm's state from the coordinator";
  return fmt::format("the read needs revision {}, but the replica is at revision {}",
                     command.at_least.value(), replica_.cursor().revision.value());
}

void Agent::read(const ReadCommand& command) {
  const RequestId poll = partial_ ? partial_->subscriptions.next_poll_number() : RequestId();
  if (link_ == Link::kEnded) {
    if (serve_read(command, poll)) return;
    tell(CommandFailed{
        command.request,
        {Code::kUnavailable, why_unanswered(command) + "; the agent has left the swarm"}});
    return;
  }
  if (readings_.size() >= limits::kWaitingRequests) {
    tell(
        CommandFailed{command.request, {Code::kOverloaded, "too many pending reads; retry later"}});
    return;
  }
  if (serve_read(command, poll)) return;
  readings_.push_back({command, in(std::max<std::int64_t>(command.timeout_millis, 0)), poll});
}

void Agent::serve_reads() {
  std::erase_if(readings_, [this](const Reading& reading) {
    return serve_read(reading.command, reading.poll);
  });
}

bool Agent::serve_read(const ReadCommand& command, RequestId poll) {
  Cursor at = replica_.cursor();
  if (partial_) {
    const auto ready = partial_->subscriptions.await_read(command, poll, now_.monotonic);
    if (!ready) {
      tell(CommandFailed{command.request, ready.error()});
      return true;
    }
    if (!*ready) return false;
    at.revision = **ready;
  }
  if (needs_first_state(command)) return false;
  // After a restart the revisions of what is held may be those of a history that is gone.
  if (command.at_least && (command.at_least > at.revision || awaits_new_epoch_ || rolled_back_))
    return false;
  ReadDone done;
  done.request = command.request;
  done.at = at;
  if (command.keys.empty()) {
    done.changes = view_all(command.glob);
  } else {
    for (const Key& key : command.keys) done.changes.push_back({key, view(key)});
  }
  for (const Change& change : done.changes)
    done.pending =
        done.pending || !outbox_.overlay(change.key).empty() || ephemeral_.pending(change.key);
  tell(std::move(done));
  return true;
}

RecordPtr Agent::view(const Key& key) const {
  RecordPtr durable = with(key, outbox_.overlay(key));
  return durable ? durable : ephemeral_.find(key);
}

RecordPtr Agent::with(const Key& key, const std::vector<const Pending*>& writes) const {
  std::vector<const Mutation*> mutations;
  mutations.reserve(writes.size());
  for (const Pending* pending : writes)
    if (!is_reflected(*pending, key)) mutations.push_back(&pending->mutation);
  return own_view_.of(key, replica_.find(key), mutations);
}

std::vector<Change> Agent::view_all(std::string_view glob) const {
  std::set<Key> keys = outbox_.overlaid_keys();
  std::vector<Change> changes;
  const auto wanted = [&](const Key& key) {
    return (glob.empty() || glob_match(glob, key.value())) &&
           (!partial_ || partial_->subscriptions.covers(key));
  };
  auto overlaid = keys.begin();
  const auto add_overlaid_below = [&](const Key* bound) {
    for (; overlaid != keys.end() && (bound == nullptr || *overlaid < *bound); ++overlaid)
      if (wanted(*overlaid))
        if (RecordPtr record = view(*overlaid)) changes.push_back({*overlaid, std::move(record)});
  };
  for (const auto& [key, held] : replica_.records()) {
    add_overlaid_below(&key);
    if (!wanted(key)) continue;
    if (overlaid != keys.end() && *overlaid == key) {
      if (RecordPtr seen = view(key)) changes.push_back({key, std::move(seen)});
    } else {
      changes.push_back({key, held.record});
    }
    if (overlaid != keys.end() && *overlaid == key) ++overlaid;
  }
  add_overlaid_below(nullptr);
  std::vector<Change> ephemeral = ephemeral_.list(glob);
  if (partial_) std::erase_if(ephemeral, [&](const Change& change) { return !wanted(change.key); });
  if (ephemeral.empty()) return changes;
  std::vector<Change> all;
  all.reserve(changes.size() + ephemeral.size());
  std::ranges::set_union(changes, ephemeral, std::back_inserter(all), {}, &Change::key,
                         &Change::key);
  return all;
}

void Agent::status(RequestId request) {
  StatusDone done;
  done.request = request;
  done.link = link_;
  done.cursor = replica_.cursor();
  done.digest = replica_.digest();
  done.keys = replica_.keys();
  done.state_bytes = replica_.bytes();
  done.outbox = outbox_.unanswered();
  for (const auto& [name, value] : counters_) done.counters.push_back({name, value});
  tell(std::move(done));
}

// ---- submits -----------------------------------------------------------------------------------

// Each time it is sent, since its number may have changed: Ed25519 gives the same again.
Mutation Agent::signed_by_us(Mutation mutation) const {
  if (!options_.sign) return mutation;
  const Writer writer{options_.agent, mutation.incarnation, mutation.seq};
  for (Entry& entry : mutation.entries) {
    if (entry.key.value().starts_with(kVoteKeys)) name_terms(entry);
    if (const auto* put = std::get_if<PutOp>(&entry.op);
        put != nullptr && put->type == ValueType::kRegister)
      entry.signature = options_.sign(bytes_to_sign(
          options_.swarm, entry.key, writer, Register{put->content, put->bytes}, entry.metadata));
  }
  return mutation;
}

// Of the proposal as it is held here.
void Agent::name_terms(Entry& vote) const {
  const std::string_view id = parts_of_vote(vote.key.value()).first;
  const RecordPtr proposal = replica_.find(Key(std::string(kProposalKeys).append(id)));
  if (const std::optional<Register> document = register_of(proposal.get()))
    add_metadata(vote.metadata, kTermsName, proposal_terms(document->bytes));
}

void Agent::submit() {
  if (!welcomed() || window_closed_ || awaits_new_epoch_ || rolled_back_) return;
  const Pending* first = outbox_.first_unanswered();
  if (first == nullptr) {
    resend_at_ = Instant::never();
    return;
  }
  const Outbox::Place begin = outbox_.place_of(*first);
  const Outbox::Place before{begin.order, Seq(begin.seq.value() - 1)};
  if (sent_.order != begin.order) sent_ = before;
  sent_ = std::max(sent_, before);
  if (sent_ == before) waits_since_ = now_.monotonic;
  // Of what was sent only the first ones go again: a slow line carries all of it still, and would
  // carry it twice. If more was lost, the coordinator asks for it.
  if (std::exchange(silent_, false) && sent_ > before)
    send_batch(
        outbox_.to_send(before, sent_.seq.value() - before.seq.value(), limits::kSubmitBytes));
  // Bound: at most a window from the first unanswered one. What a small outbox holds is not summed
  // up each time.
  std::size_t bytes = outbox_.bytes() < kWindowBytes ? 0 : outbox_.bytes_between(before, sent_);
  while (bytes < kWindowBytes && sent_.seq.value() - before.seq.value() < window_) {
    const std::uint64_t ahead = sent_.seq.value() - before.seq.value();
    const std::vector<Pending*> batch =
        outbox_.to_send(sent_, window_ - ahead, limits::kSubmitBytes);
    if (batch.empty()) break;
    for (const Pending* pending : batch) bytes += pending->bytes;
    send_batch(batch);
    sent_ = outbox_.place_of(*batch.back());
  }
  if (resend_at_ == Instant::never()) resend_at_ = in(jittered(resend_millis_));
}

void Agent::send_batch(const std::vector<Pending*>& batch) {
  Submit submit;
  submit.session = session_;
  submit.epoch = epoch_;
  submit.confirmed = outbox_.confirmed();
  submit.mutations.reserve(batch.size());
  for (Pending* pending : batch) {
    pending->sent = true;
    submit.mutations.push_back(signed_by_us(pending->mutation));
    pack_tree_write(*pending, submit.mutations.back());
  }
  count("submits");
  up(make_message(std::move(submit)));
}

void Agent::on_submit_result(const SubmitResult& result) {
  if (result.epoch != epoch_) return;
  bool progress = false;
  for (const MutationResult& one : result.results) {
    const Outcome& outcome = one.outcome;
    Pending* pending = outbox_.find(one.incarnation, one.seq);
    if (pending == nullptr || pending->answered) {
      count("ignored_second_result");
      continue;
    }
    if (outcome.final() || outcome.code == Code::kDuplicate) {
      settle(*pending, outcome);
      Seq& answered = answered_here_[one.incarnation];
      answered = std::max(answered, one.seq);
      progress = true;
      continue;
    }
    if (outcome.code == Code::kGap) {
      count("gaps");
      const auto here = answered_here_.find(one.incarnation);
      if (here != answered_here_.end() && here->second >= outcome.expected) {
        // It was overtaken: since then this session had an answer to what it asks for.
        count("ignored_old_gap");
        break;
      }
      const Pending* expected = outbox_.find(one.incarnation, outcome.expected);
      if (expected == nullptr || expected->answered) {
        give_up_writer(one.incarnation, outcome);
      } else {
        sent_ = outbox_.before(one.incarnation, outcome.expected);
        submit_wanted_ = true;
      }
    } else if (outcome.code == Code::kStale && outcome.reason == Reason::kForeignEpoch) {
      rejoin(outcome.code, outcome.text);
      return;
    } else if (outcome.code == Code::kStale || outcome.code == Code::kUnknown) {
      give_up_writer(one.incarnation, outcome);
    } else {
      // Overloaded or unavailable: nothing of this writer goes out until this seq comes again.
      if (outcome.reason == Reason::kClockAhead) {
        const auto there = static_cast<std::int64_t>(outcome.coordinator_wall_millis);
        // It was overtaken: since then the write got a stamp that is no longer ahead.
        if (!HlcClock::too_far_ahead(pending->mutation.hlc, there)) {
          count("ignored_old_clocks");
          break;
        }
        // The stamp may be of a time when the clock was wrong.
        shift_clock(clock_is_ahead(there) ? there - now_.wall_millis : 0);
      } else if (!std::exchange(told_waiting_, true)) {
        // It is on its way and may be for long: why is said once.
        set_link(link_, outcome.code, "writes are delayed: " + outcome.text);
      }
      window_closed_ = outcome.reason != Reason::kClockAhead;
      sent_ = outbox_.before(one.incarnation, one.seq);
      resend_at_ = in(jittered(resend_millis_));
      submit_wanted_ = !window_closed_;
      if (outcome.retry_millis > 0) {
        // Not before, not later, and not so many at once that most come back again.
        count("writes_over_limit");
        resend_at_ = in(outcome.retry_millis);
        over_rate_ = true;
        window_ = std::max<std::uint64_t>(window_ / 2, 1);
      }
    }
    break;
  }
  if (progress) {
    if (!window_closed_) window_ = std::min<std::uint64_t>(window_ * 2, limits::kWindow / 2);
    // Who sends more than it may goes on by fits and starts: over when nothing waits any more.
    if (!window_closed_ && (!over_rate_ || outbox_.unanswered() == 0)) {
      over_rate_ = false;
      if (std::exchange(told_waiting_, false)) set_link(link_, Code::kCommitted, {});
    }
    resend_millis_ =
        patience_after(now_.monotonic - waits_since_, Millis{options_.resend_millis}).count;
    waits_since_ = now_.monotonic;
    if (!window_closed_)
      resend_at_ = outbox_.unanswered() > 0 ? in(jittered(resend_millis_)) : Instant::never();
    drop_reflected_writes();
    submit_wanted_ = true;
  }
}

void Agent::settle(Pending& pending, const Outcome& outcome) {
  std::vector<Delivery> lost;
  // Of an earlier process's write the application knows nothing: what ended is told to be lost.
  if (pending.request) lost = claims_.reported(pending.mutation, outcome);
  WriteSettled settled{pending.request, pending.mutation.incarnation, pending.mutation.seq,
                       outcome};
  if (outcome.code == Code::kCommitted && outcome.changed) {
    // Of the epoch that made the commit: an answer may come again after a restore that kept it, and
    // the next restore may know that epoch and not this one.
    const auto made_in = std::find_if(lineage_.begin(), lineage_.end(), [&](const EpochEnd& end) {
      return outcome.revision <= end.last;
    });
    acknowledged_.push_back(
        {settled.incarnation,
         settled.seq,
         {made_in == lineage_.end() ? epoch_ : made_in->epoch, outcome.revision}});
    if (acknowledged_.size() > kAcknowledgedKept) acknowledged_.pop_front();
  }
  if (outcome.code != Code::kCommitted && outcome.code != Code::kDuplicate) count("writes_refused");
  // The result stays with the writer only once it is off the disk; a crash in between asks again.
  // Safety: once nothing of an earlier incarnation is left, a beat no longer lists it and the
  // coordinator forgets it. If its rows came back after that, they would be applied again.
  if (settled.incarnation != outbox_.incarnation()) actions_->persist.sync = true;
  outbox_.answer(settled.incarnation, settled.seq, outcome.revision,
                 outcome.code == Code::kCommitted, rows());
  tell(std::move(settled));
  tell_all(std::move(lost));
}

// The coordinator can no longer tell what became of this writer's mutations: those that may have
// reached it are unknown, the others are written anew.
void Agent::give_up_writer(Incarnation incarnation, const Outcome& outcome) {
  count("writers_given_up");
  Outcome unknown;
  unknown.code = Code::kUnknown;
  unknown.reason = outcome.reason;
  unknown.revision = replica_.cursor().revision;
  unknown.text = "the outcome of this write is unknown; read the key before retrying";
  std::vector<Seq> sent;
  outbox_.for_each([&](Pending& pending) {
    if (!pending.answered && pending.mutation.incarnation == incarnation &&
        (pending.sent || outcome.code == Code::kUnknown))
      sent.push_back(pending.mutation.seq);
  });
  for (const Seq seq : sent) settle(*outbox_.find(incarnation, seq), unknown);
  outbox_.renumber(
      random_.id<Incarnation>(),
      [&](const Pending& pending) { return pending.mutation.incarnation == incarnation; }, rows());
  actions_->persist.sync = true;
  drop_reflected_writes();
  sent_ = {};
  submit_wanted_ = true;
}

bool Agent::clock_is_ahead(std::int64_t coordinator_wall_millis) const {
  return HlcClock::too_far_ahead(HlcClock().tick(now_.wall_millis), coordinator_wall_millis);
}

void Agent::trust_clock_again(std::int64_t coordinator_wall_millis) {
  // Ahead may also be what it gave out while the clock was wrong.
  const bool wrong =
      clock_shift_ != 0 || HlcClock::too_far_ahead(hlc_.last(), coordinator_wall_millis);
  if (wrong && !clock_is_ahead(coordinator_wall_millis)) shift_clock(0);
}

void Agent::shift_clock(std::int64_t millis) {
  count("clock_shifts");
  clock_shift_ = millis;
  hlc_ = HlcClock(Hlc{});
  outbox_.for_each([&](Pending& pending) {
    if (pending.answered) return;
    pending.mutation.hlc = hlc_.tick(wall());
    outbox_.store_again(pending, rows());
  });
  for (auto& [key, offer] : offers_) offer.hlc = hlc_.tick(wall());
  actions_->persist.sync = true;
}

// The first state is held: what was written before it gets its context now.
void Agent::give_contexts() {
  std::vector<OwnThrough> earlier;
  outbox_.for_each([&](Pending& pending) {
    Mutation& mutation = pending.mutation;
    if (!pending.answered && !pending.has_context) {
      pending.has_context = true;
      mutation.context.epoch = replica_.cursor().epoch;
      mutation.context.seen = replica_.cursor().revision;
      mutation.context.own_through = earlier;
      outbox_.store_again(pending, rows());
      actions_->persist.sync = true;
    }
    const auto line = std::find_if(earlier.begin(), earlier.end(), [&](const OwnThrough& through) {
      return through.incarnation == mutation.incarnation;
    });
    if (line != earlier.end()) {
      line->seq = mutation.seq;
    } else if (earlier.size() < limits::kOwnThrough) {
      earlier.push_back({mutation.incarnation, mutation.seq});
    }
  });
}

// Caught up with a new history. What it has applied of this agent's writes keeps its number, so
// that its outcome is told; everything else is written anew, since the numbers mean nothing there.
void Agent::epoch_changed(const std::vector<OwnThrough>& applied) {
  count("epochs_changed");
  // What is part of the new history stays: the next restore may go further back.
  const auto is_lost = [&](const Acknowledged& one) {
    if (one.at.epoch == epoch_) return false;  // answered since the welcome
    const auto end = std::find_if(lineage_.begin(), lineage_.end(),
                                  [&](const EpochEnd& e) { return e.epoch == one.at.epoch; });
    return end == lineage_.end() || one.at.revision > end->last;
  };
  outbox_.forget_decisions();
  const auto is_applied = [&](const Pending& pending) {
    return std::any_of(applied.begin(), applied.end(), [&](const OwnThrough& through) {
      return through.incarnation == pending.mutation.incarnation &&
             pending.mutation.seq <= through.seq;
    });
  };
  outbox_.renumber(
      random_.id<Incarnation>(), [&](const Pending& pending) { return !is_applied(pending); },
      rows());
  actions_->persist.sync = true;
  awaits_new_epoch_ = false;
  sent_ = {};
  submit_wanted_ = true;
  tell_lost(is_lost);
}

void Agent::tell_lost(const std::function<bool(const Acknowledged&)>& is_lost) {
  WritesLost lost;
  std::erase_if(acknowledged_, [&](const Acknowledged& one) {
    if (!is_lost(one)) return false;
    lost.writes.push_back({one.incarnation, one.seq});
    return true;
  });
  if (lost.writes.empty()) return;
  lost.text = fmt::format(
      "the coordinator's store was rolled back and lost {}{} acknowledged writes of this agent",
      lost.writes.size() == kAcknowledgedKept ? "at least " : "", lost.writes.size());
  tell(std::move(lost));
}

}  // namespace waggle
