#include "agent/following/interval_schedule.h"

#include <algorithm>

#include "protocol/calls/link.h"
#include "protocol/calls/writes.h"

namespace waggle {
namespace {

using Stage = RecoveryStep::Stage;

constexpr std::uint32_t kMaxBackoffDoublings = 4;
constexpr std::uint32_t kStalledPullsBeforeReconcile = 3;
constexpr std::uint32_t kRetriesBeforeManual = 5;
constexpr std::size_t kMaxReportedKeys = 100;
constexpr Millis kMinSyncTimeout{2'000};
constexpr Millis kMaxSyncTimeout{30'000};

std::vector<Key> take_keys(std::set<Key>& keys) {
  std::vector<Key> taken(keys.begin(), keys.end());
  keys.clear();
  return taken;
}

}  // namespace

IntervalSchedule::Action IntervalSchedule::advance(const Situation& agent) {
  const Situation before = std::exchange(previous_, agent);
  const bool reconnected = agent.attached && !before.attached;
  if (agent.catch_ups > before.catch_ups || (reconnected && phase_ == Phase::kIdle)) request();
  // A stalled pull has ended, so the catch-ups that came after it need not wait for the backoff.
  if (phase_ == Phase::kIdle && before.pulling && !agent.pulling && agent.attached &&
      agent.catch_ups > 0)
    request();
  if (reconnected || agent.chunks > before.chunks) extend_deadline(agent.now);
  deadline_ = std::max(deadline_, agent.transfers_until);
  if (agent.unanswered == 0) {
    flush_at_ = Instant::never();
    to_push_ = 0;
  }

  if (phase_ == Phase::kPulling && !agent.attached) phase_ = Phase::kPushing;
  if (phase_ == Phase::kPulling && !agent.pulling) succeed(agent.now);
  if (phase_ == Phase::kIdle) return begin_if_due(agent);
  if (phase_ == Phase::kPushing && agent.attached && to_push_ == 0 && !agent.pulling) {
    phase_ = Phase::kPulling;
    if (agent.unanswered == 0) requested_ = false;  // this pull serves the request
    return Action::kPull;
  }
  return agent.now >= deadline_ ? fail(agent) : Action::kNone;
}

IntervalSchedule::Action IntervalSchedule::begin_if_due(const Situation& agent) {
  const bool needed = agent.unanswered >= options_.flush_count || agent.catch_ups > 0;
  if (!requested_ && (!needed || failures_ > 0) && agent.now < next_wake()) return Action::kNone;
  requested_ = false;
  phase_ = Phase::kPushing;
  to_push_ = agent.unanswered;
  flush_at_ = Instant::never();
  extend_deadline(agent.now);
  return Action::kPush;
}

IntervalSchedule::Action IntervalSchedule::fail(const Situation& agent) {
  phase_ = Phase::kIdle;
  ++failures_;
  const Millis delay{options_.sync_every.count << std::min(failures_, kMaxBackoffDoublings)};
  sync_at_ = agent.now + delay;
  RecoveryStep step{Stage::kRetry, "the sync failed: ", {}, failures_, delay};
  step.text += link_error_.empty() ? "the coordinator did not answer" : link_error_;
  // Writes that are held up, for example by a full disk, must not also stop the replica.
  Action action = agent.attached && !agent.pulling ? Action::kPull : Action::kNone;
  if (agent.pulling) ++stalled_pulls_;
  if (agent.pulling && stalled_pulls_ == kStalledPullsBeforeReconcile) {
    step.stage = Stage::kReconcile;
    step.text += "; fetching the whole state instead of its changes";
    reconciling_ = true;
    action = Action::kReconcile;
  } else if (failures_ > kRetriesBeforeManual) {
    step.stage = Stage::kManual;
    step.text += "; check the link and the coordinator (writes are kept and retries continue)";
  }
  steps_.push_back(std::move(step));
  return action;
}

void IntervalSchedule::succeed(Instant now) {
  phase_ = Phase::kIdle;
  sync_at_ = now + options_.sync_every;
  stalled_pulls_ = 0;
  if (std::exchange(failures_, 0) > 0) steps_.push_back({Stage::kRecovered, "the sync succeeded"});
  if (!refused_.empty())
    steps_.push_back({Stage::kPartial, "some writes were not applied; the others were synced",
                      take_keys(refused_)});
  if (!parked_.empty())
    steps_.push_back({Stage::kManual, "conflicts need a decision; see `waggle conflict ls`",
                      take_keys(parked_)});
}

void IntervalSchedule::observe(const Delivery& delivery, Instant now) {
  if (const auto* queued = get_if<WriteQueued>(&delivery); queued && queued->seq) {
    flush_at_ = std::min(flush_at_, now + options_.flush_after);
    // It joins the running sync, whose pull must then include it.
    if (pushing() && !previous_.attached) ++to_push_;
  } else if (const auto* settled = get_if<WriteSettled>(&delivery); settled && settled->seq) {
    if (to_push_ > 0) --to_push_;
    extend_deadline(now);
    note_outcome(settled->outcome);
  } else if (const auto* link = get_if<LinkChanged>(&delivery)) {
    link_error_ = link->text;
  } else if (const auto* lost = get_if<WritesLost>(&delivery)) {
    steps_.push_back({Stage::kManual, lost->text});
  }
}

void IntervalSchedule::note_reload() {
  if (std::exchange(reconciling_, false)) return;  // reported when it began
  steps_.push_back(
      {Stage::kReconcile, "the replica was reloaded from the coordinator; writes are kept"});
}

void IntervalSchedule::note_outcome(const Outcome& outcome) {
  if (outcome.key.empty()) return;
  if (exit_code(outcome.code) != 0 && refused_.size() < kMaxReportedKeys)
    refused_.insert(outcome.key);
  if (outcome.parked && parked_.size() < kMaxReportedKeys) parked_.insert(outcome.key);
}

void IntervalSchedule::extend_deadline(Instant now) {
  deadline_ = now + std::clamp(options_.sync_every, kMinSyncTimeout, kMaxSyncTimeout);
}

Instant IntervalSchedule::next_wake() const {
  if (phase_ != Phase::kIdle) return deadline_;
  return failures_ > 0 ? sync_at_ : std::min(sync_at_, flush_at_);
}

}  // namespace waggle
