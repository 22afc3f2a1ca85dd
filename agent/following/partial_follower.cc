#include "agent/following/partial_follower.h"

#include <algorithm>
#include <string>
#include <utility>

#include "agent/following/batch_merge.h"
#include "agent/limits.h"
#include "base/json/json_document.h"
#include "features/tasks/task_queue.h"
#include "protocol/keys/decision_keys.h"

namespace waggle::agent_core {
namespace {

Subscriptions initial_subscriptions(const Step& step, const HeldState& stored) {
  std::optional<Revision> revision;
  if (stored.cursor.epoch) revision = stored.cursor.revision;
  // Poll numbers start at random, so that they differ from the ids of other requests.
  const RequestId first_poll(step.process().value() / 4 + 1);
  return {*step.options().partial, first_poll, revision, stored.scope};
}

// True for a task or a proposal that is no longer open.
bool is_outcome(const Change& change) {
  const std::string& key = change.key.value();
  if (!is_task_key(key) && !key.starts_with(kProposalKeys)) return false;
  const std::optional<Register> document = register_of(change.record.get());
  if (!document) return false;
  const Result<Json> json = parse_json_document(document->bytes);
  const Json* const state = json ? json->find("state") : nullptr;
  return state != nullptr && state->text() != nullptr && *state->text() != "open";
}

}  // namespace

PartialFollower::PartialFollower(const Parts& parts, const HeldState& stored)
    : Follower(parts, stored.view), subscriptions_(initial_subscriptions(parts.step, stored)) {
  drop_unsubscribed();
}

Status PartialFollower::check_held(const Key& key) const {
  if (Status covered = subscriptions_.check_covered(key); !covered) return covered;
  return replica_.holds_state() && !cursor_of(key) ? not_arrived(key) : Status();
}

bool PartialFollower::caught_up() const {
  return link_.state() == Link::kAttached && replica_.holds_state() && !catch_up_poll_ &&
         subscriptions_.aligned();
}

Revision PartialFollower::stored_revision() const {
  const Cursor& stored = checkpoint_.stored();
  return stored.epoch == replica_.cursor().epoch ? stored.revision : Revision();
}

// It abstains on keys that it does not hold. The digests of its subscriptions detect damage.
AnswerKind PartialFollower::compare(const StateRequest& /*request*/, const AskedKey& asked) const {
  if (!same_epoch() || !check_held(asked.key)) return AnswerKind::kBehind;
  const RecordPtr held = replica_.find(asked.key);
  if (!held) return asked.version ? AnswerKind::kBehind : AnswerKind::kAbsent;
  return held->version == asked.version && held->content == asked.content ? AnswerKind::kSame
                                                                          : AnswerKind::kBehind;
}

// ---- subscriptions -----------------------------------------------------------------------------

void PartialFollower::subscribe(const SubscriptionCommand& command) {
  if (Status changed = change_subscriptions(command); !changed)
    return step_.fail(command.request, std::move(changed.error()));
  unanswered_.push_back(command.request);
  answer_subscription_commands();
}

Status PartialFollower::change_subscriptions(const SubscriptionCommand& command) {
  using Verb = SubscriptionCommand::Verb;
  if (link_.ended()) return std::unexpected(link_.ended_error());
  if (unanswered_.size() >= limits::kWaitingRequests)
    return failed(Code::kOverloaded, "too many pending subscription requests; retry later");
  if (command.verb == Verb::kList) return {};
  if (command.verb == Verb::kSubscribe && in_interval_mode())
    if (Status unpaced = check_unpaced(command.subscription); !unpaced) return unpaced;
  Status changed = command.verb == Verb::kSubscribe
                       ? subscriptions_.put(command.subscription, step_.now())
                       : subscriptions_.remove(command.subscription.name);
  if (!changed) return changed;
  drop_unsubscribed();
  step_.notify(&Component::on_replica_changed);
  return {};
}

// A connected agent answers once the subscribed keys can be read.
void PartialFollower::answer_subscription_commands() {
  if ((link_.attached() || link_.state() == Link::kJoining) && !subscriptions_.all_loaded()) return;
  for (const RequestId request : std::exchange(unanswered_, {}))
    step_.deliver(
        SubscriptionsListed{request, subscriptions_.list(replica_.cursor().epoch, step_.now())});
}

// The keys still exist in the swarm, so no deletion is reported.
void PartialFollower::drop_unsubscribed() {
  const auto outside = [this](const Key& key) { return !subscriptions_.covers(key); };
  std::vector<Key> dropped;
  for (const auto& [key, held] : replica_.records())
    if (outside(key)) dropped.push_back(key);
  for (const Key& key : dropped) apply({key, nullptr});
  ephemeral_.drop_if(outside);
}

void PartialFollower::tick() {
  std::vector<std::string> expired = subscriptions_.expire(step_.now());
  if (expired.empty()) return;
  for (std::string& name : expired) step_.deliver(SubscriptionExpired{std::move(name)});
  drop_unsubscribed();
  step_.notify(&Component::on_replica_changed);
}

// ---- polls and batches -------------------------------------------------------------------------

void PartialFollower::begin_session(bool /*current*/) {
  const bool resume = std::exchange(may_resume_, true);
  subscriptions_.begin_session(!same_epoch() || rolled_back() || !same_view(), resume);
  begin_catch_up();
}

void PartialFollower::handle(const SubscriptionUpdate& update) {
  if (!link_.attached()) return;
  ++updates_received_;
  subscriptions_.on_update(update, step_.now());
  if (!update.last && progress()) note_partial_catch_up();
}

std::optional<Progress> PartialFollower::progress() const {
  if (!catch_up_poll_ && subscriptions_.all_loaded()) return std::nullopt;
  return subscriptions_.progress();
}

void PartialFollower::begin_pull(bool snapshot) {
  if (snapshot) subscriptions_.begin_session(true);
  begin_catch_up();
}

void PartialFollower::exchange() {
  if (link_.attached()) {
    apply_batches();
    advance_catch_up();
    const PollTiming timing{step_.now(), link_.heartbeat(), in_interval_mode()};
    for (SubscriptionPoll& poll : subscriptions_.take_polls(timing)) {
      poll.session = link_.session();
      poll.update_bytes_max = step_.options().chunk_bytes;
      link_.send(make_message(std::move(poll)));
    }
  }
  if (step_.options().stored && subscriptions_.aligned()) {
    const Cursor cursor{replica_.cursor().epoch, subscriptions_.oldest_cursor()};
    const HeldState state{cursor, held_view(), subscriptions_.scope(), replica_.source_level()};
    checkpoint_.write(replica_, state, step_.rows());
  }
  answer_subscription_commands();
}

void PartialFollower::begin_catch_up() {
  note_catch_up_begun();
  catch_up_poll_ = subscriptions_.next_poll_number();
  catch_up_ = {};
  catch_up_.from = replica_.cursor();
  subscriptions_.await_confirmation(catch_up_poll_);
}

void PartialFollower::advance_catch_up() {
  if (catch_up_poll_) {
    if (!subscriptions_.await_confirmation(catch_up_poll_)) return;
    catch_up_poll_ = {};
    catch_up_.to = replica_.cursor();
    report_caught_up(catch_up_);
  }
  if (catch_up_requests() > 0 && !in_interval_mode()) begin_catch_up();
}

void PartialFollower::apply_batches() {
  const std::vector<SubscriptionStream*> ready = subscriptions_.ready_streams();
  if (ready.empty()) return;
  StateChanged change;
  change.from = replica_.cursor();
  if (!ready.front()->live() || in_interval_mode()) change.source = ChangeSource::kDelta;
  const bool new_history = !same_epoch() || rolled_back();
  if (new_history) {
    const bool undone = rolled_back() || change.from.revision > link_.end_of(change.from.epoch);
    if (undone && step_.options().stored) checkpoint_.discard(step_.rows());
    subscriptions_.forget_cursors();
    adopt_history(ready.front()->batch()->at, ready.back()->batch()->applied);
  }
  AppliedBatches applied;
  for (SubscriptionStream* stream : ready) apply_batch(*stream, applied);
  change.to = {link_.epoch(), std::max(subscriptions_.oldest_cursor(),
                                       new_history ? Revision() : change.from.revision)};
  adopt_view();
  advance(change.to);
  if (new_history) step_.notify(&Component::on_state_loaded);

  if (applied.reloaded || (new_history && change.from.epoch)) on_reload();
  if (applied.snapshot) change.source = ChangeSource::kSnapshot;
  for (auto& [key, record] : applied.durable) change.changes.push_back({key, std::move(record)});
  if (change.from != change.to || !change.changes.empty()) deliver(std::move(change));
  if (!applied.ephemeral.empty())
    step_.deliver(EphemeralChanged{ephemeral_.at(), std::move(applied.ephemeral)});
  for (const Change& record : applied.claims) step_.notify(&Component::on_claim_record, record);
  for (WriteOverruled& overruled : applied.overruled) step_.deliver(std::move(overruled));
  step_.notify(&Component::on_replica_changed);
}

void PartialFollower::apply_batch(SubscriptionStream& stream, AppliedBatches& applied) {
  const SubscriptionUpdate& batch = *stream.batch();
  const BatchMerge merge(subscriptions_, stream);
  const Result<std::vector<Change>> changes = merge.durable_changes(replica_);
  if (!changes) {
    step_.count("delta_bases_missed");
    return subscriptions_.reload(stream);
  }
  for (const Change& change : *changes) {
    if (stream.cursor() || replica_.find(change.key)) note_overruled(change, applied.overruled);
    apply(change);
    // What an outcome has committed may belong to other subscriptions.
    if (is_outcome(change)) subscriptions_.delay_reads_until(change.record->version);
    applied.durable.insert_or_assign(change.key, change.record);
  }
  for (const Change& change : batch.changes) {
    catch_up_.bytes += wire_size(change);
    if (stream.subscription().patterns.empty() && is_claim_key(change.key.value()))
      applied.claims.push_back(change);
  }
  catch_up_.changes += batch.changes.size();
  if (batch.snapshot) applied.snapshot = catch_up_.snapshot = true;
  if (batch.snapshot && stream.cursor().value_or(Revision()) &&
      !stream.subscription().patterns.empty())
    applied.reloaded = true;
  for (const OwnThrough& own : batch.applied)
    step_.notify(&Component::on_writes_applied, own, batch.at);
  link_.note_head(batch.at);

  const std::vector<Change> ephemeral = merge.ephemeral_changes(ephemeral_);
  const bool damaged = merge.digest_differs(replica_);
  if (batch.digest) step_.count(damaged ? "digest_mismatches" : "digests_equal");
  if (damaged) step_.deliver(DigestMismatch{batch.at});
  subscriptions_.finish_batch(stream);
  ephemeral_.apply_partial(
      ephemeral, [&](const Key& key) { return subscriptions_.ephemeral_cursor_of(key); },
      applied.ephemeral);
  if (damaged) subscriptions_.reload(stream);
}

void PartialFollower::apply(const Change& change) {
  replica_.apply(change);
  if (step_.options().stored) checkpoint_.note_change(change.key, replica_);
}

}  // namespace waggle::agent_core
