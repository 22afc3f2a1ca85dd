// The parts of Agent that only a partial replica uses. They take the place of following.cc.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "agent/batch_merge.h"
#include "consensus/claim_record.h"

namespace waggle {

// What the batches applied in one step have changed.
struct Agent::AppliedBatches {
  std::map<Key, RecordPtr> durable;
  std::vector<Change> ephemeral;
  std::vector<Change> claims;
  std::vector<WriteOverruled> overruled;
  bool snapshot = false;
};

Status Agent::change_subscriptions(const SubscriptionCommand& command) {
  using Verb = SubscriptionCommand::Verb;
  if (!partial_) {
    return failed(Code::kRejected,
                  "this agent holds the whole swarm; start it as a partial replica (--subscribe or "
                  "--partial) to use subscriptions");
  }
  if (link_ == Link::kEnded) return failed(Code::kUnavailable, "the agent has left the swarm");
  if (partial_->unanswered.size() >= limits::kWaitingRequests) {
    return failed(Code::kOverloaded, "too many pending subscription requests; retry later");
  }
  if (command.verb != Verb::kList) {
    Subscriptions& subscriptions = partial_->subscriptions;
    Status changed = command.verb == Verb::kSubscribe
                         ? subscriptions.put(command.subscription, now_.monotonic)
                         : subscriptions.remove(command.subscription.name);
    if (!changed) return changed;
    drop_unsubscribed();
    serve_reads();
  }
  partial_->unanswered.push_back(command.request);
  answer_subscription_commands();
  return {};
}

// A connected agent answers once the subscribed keys can be read.
void Agent::answer_subscription_commands() {
  const Subscriptions& subscriptions = partial_->subscriptions;
  if ((attached_ || link_ == Link::kJoining) && !subscriptions.all_loaded()) return;
  for (const RequestId request : std::exchange(partial_->unanswered, {})) {
    tell(SubscriptionsListed{request, subscriptions.list(replica_.cursor().epoch, now_.monotonic)});
  }
}

// The keys still exist in the swarm, so no deletion is reported.
void Agent::drop_unsubscribed() {
  const auto outside = [this](const Key& key) { return !partial_->subscriptions.covers(key); };
  std::vector<Key> dropped;
  for (const auto& [key, held] : replica_.records()) {
    if (outside(key)) dropped.push_back(key);
  }
  for (const Key& key : dropped) {
    replica_.apply({key, nullptr});
    if (options_.stored) partial_->checkpoint.note_change(key, replica_);
  }
  ephemeral_.drop_if(outside);
}

void Agent::expire_subscriptions() {
  std::vector<std::string> expired = partial_->subscriptions.expire(now_.monotonic);
  if (expired.empty()) return;
  for (std::string& name : expired) tell(SubscriptionExpired{std::move(name)});
  drop_unsubscribed();
  serve_reads();
}

void Agent::exchange_subscriptions() {
  Subscriptions& subscriptions = partial_->subscriptions;
  if (attached_) {
    apply_batches();
    advance_catch_up();
    for (SubscriptionPoll& poll :
         subscriptions.take_polls(now_.monotonic, Millis{heartbeat_millis_})) {
      poll.session = session_;
      poll.update_bytes_max = options_.chunk_bytes;
      up(make_message(std::move(poll)));
    }
  }
  if (options_.stored && subscriptions.aligned()) {
    const Cursor cursor{replica_.cursor().epoch, subscriptions.oldest_cursor()};
    partial_->checkpoint.write(replica_, {cursor, held_view_, subscriptions.scope()}, rows());
  }
  answer_subscription_commands();
}

void Agent::begin_catch_up() {
  catching_up_ = catch_ups_.size();
  partial_->catch_up_poll = partial_->subscriptions.next_poll_number();
  partial_->catch_up = {};
  partial_->catch_up.from = replica_.cursor();
  partial_->subscriptions.await_confirmation(partial_->catch_up_poll);
}

void Agent::advance_catch_up() {
  if (partial_->catch_up_poll) {
    if (!partial_->subscriptions.await_confirmation(partial_->catch_up_poll)) return;
    partial_->catch_up_poll = {};
    partial_->catch_up.to = replica_.cursor();
    report_caught_up(partial_->catch_up);
  }
  if (!catch_ups_.empty()) begin_catch_up();
}

void Agent::apply_batches() {
  Subscriptions& subscriptions = partial_->subscriptions;
  const std::vector<SubscriptionStream*> ready = subscriptions.ready_streams();
  if (ready.empty()) return;
  StateChanged change;
  change.from = replica_.cursor();
  if (!ready.front()->live()) change.source = ChangeSource::kDelta;
  const bool new_history = change.from.epoch != epoch_ || rolled_back_;
  if (new_history) {
    subscriptions.forget_cursors();
    adopt_history(ready.front()->batch()->at, ready.back()->batch()->applied);
  }
  AppliedBatches applied;
  for (SubscriptionStream* stream : ready) apply_batch(*stream, applied);
  change.to = {epoch_, std::max(subscriptions.oldest_cursor(),
                                new_history ? Revision() : change.from.revision)};
  replica_.advance(change.to);
  held_view_ = view_;
  moved_in_ = start_;
  drop_reflected_writes();
  if (new_history) {
    give_contexts();
    submit_wanted_ = true;
  }

  if (applied.snapshot) change.source = ChangeSource::kSnapshot;
  if (change.from.epoch || !options_.start_from_head) {
    for (auto& [key, record] : applied.durable) change.changes.push_back({key, std::move(record)});
  }
  if (change.from != change.to || !change.changes.empty()) tell(std::move(change));
  tell_ephemeral(std::move(applied.ephemeral));
  for (const Change& record : applied.claims) on_claim_record(record);
  for (WriteOverruled& overruled : applied.overruled) tell(std::move(overruled));
  serve_reads();
}

void Agent::apply_batch(SubscriptionStream& stream, AppliedBatches& applied) {
  Subscriptions& subscriptions = partial_->subscriptions;
  const SubscriptionUpdate& batch = *stream.batch();
  const BatchMerge merge(subscriptions, stream);
  const Result<std::vector<Change>> changes = merge.durable_changes(replica_);
  if (!changes) {
    count("delta_bases_missed");
    subscriptions.reload(stream);
    return;
  }
  for (const Change& change : *changes) {
    if (stream.cursor() || replica_.find(change.key)) note_overruled(change, applied.overruled);
    replica_.apply(change);
    if (options_.stored) partial_->checkpoint.note_change(change.key, replica_);
    applied.durable.insert_or_assign(change.key, change.record);
  }
  for (const Change& change : batch.changes) {
    partial_->catch_up.bytes += wire_size(change);
    if (stream.subscription().patterns.empty() && is_claim_key(change.key.value()))
      applied.claims.push_back(change);
  }
  partial_->catch_up.changes += batch.changes.size();
  if (batch.snapshot) applied.snapshot = partial_->catch_up.snapshot = true;
  for (const OwnThrough& own : batch.applied) outbox_.reflected(own.incarnation, own.seq, batch.at);
  head_ = std::max(head_, batch.at);

  const std::vector<Change> ephemeral = merge.ephemeral_changes(ephemeral_);
  const bool damaged = merge.digest_differs(replica_);
  if (batch.digest) count(damaged ? "digest_mismatches" : "digests_equal");
  if (damaged) tell(DigestMismatch{batch.at});
  subscriptions.finish_batch(stream);
  ephemeral_.apply_partial(
      ephemeral, [&](const Key& key) { return subscriptions.ephemeral_cursor_of(key); },
      applied.ephemeral);
  if (damaged) subscriptions.reload(stream);
}

Status Agent::check_held(const Key& key) const {
  if (partial_) {
    if (Status covered = partial_->subscriptions.check_covered(key); !covered) return covered;
  }
  if (!replica_.holds_state() ||
      (partial_ ? partial_->subscriptions.cursor_of(key).has_value() : held_scope_ == 0))
    return {};
  return failed(Code::kUnavailable, fmt::format("this write depends on the value of '{}', which "
                                                "has not arrived yet; read the key, then retry",
                                                key.value()));
}

// A mutation names one revision as what its writer had seen. It must be true of every key.
Result<Revision> Agent::revision_seen(const std::vector<Entry>& entries) const {
  for (const Entry& entry : entries) {
    if (!is_edit(entry.op) && !std::holds_alternative<ExpectUnchanged>(entry.expect)) continue;
    if (const Status held = check_held(entry.key); !held) return std::unexpected(held.error());
  }
  if (!partial_) return replica_.cursor().revision;
  const Subscriptions& subscriptions = partial_->subscriptions;
  Revision seen = replica_.cursor().revision;
  Revision newest_record;
  bool any_held = false;
  for (const Entry& entry : entries) {
    const std::optional<Revision> cursor = subscriptions.cursor_of(entry.key);
    if (!cursor) continue;
    if (!subscriptions.covers(entry.key)) {
      if (!any_held) seen = *cursor;
      continue;
    }
    seen = std::exchange(any_held, true) ? std::min(seen, *cursor) : *cursor;
    const RecordPtr record = replica_.find(entry.key);
    if (record && !std::holds_alternative<IncrOp>(entry.op))
      newest_record = std::max(newest_record, record->version);
  }
  if (newest_record <= seen) return seen;
  return failed(Code::kUnavailable,
                "the group spans subscriptions that are at different revisions; catch up and "
                "retry, or put its keys in one subscription");
}

bool Agent::is_reflected(const Pending& write, const Key& key) const {
  return partial_ && write.decided_at && write.decided_at <= partial_->subscriptions.cursor_of(key);
}

void Agent::drop_reflected_writes() {
  if (!partial_) {
    outbox_.drop_reflected(replica_.cursor().revision);
    return;
  }
  outbox_.drop_reflected_if([this](const Key& key, Revision decided_at) {
    return partial_->subscriptions.await_revision(key, decided_at);
  });
}

}  // namespace waggle
