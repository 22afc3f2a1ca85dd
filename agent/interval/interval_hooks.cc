// The parts of Agent that carry out a IntervalSchedule.

#include <algorithm>
#include <memory>
#include <utility>

#include "agent/agent.h"
#include "agent/interval/interval_schedule.h"
#include "consensus/own_keys.h"

namespace waggle {

void Agent::advance_interval() {
  using Action = IntervalSchedule::Action;
  if (link_ == Link::kEnded) return;
  if (!schedule_) schedule_ = std::make_shared<IntervalSchedule>(*options_.interval);
  while (true) {
    const Action action =
        schedule_->advance({now_.monotonic, attached_, pull_.has_value(), outbox_.unanswered(),
                            catch_ups_.size(), readings_.size(), pull_ ? pull_->chunks : 0});
    if (action == Action::kNone) break;
    if (action == Action::kPush) {
      count("interval_syncs");
      submit_wanted_ = true;
      if (link_ == Link::kLost) hello_at_ = std::min(hello_at_, now_.monotonic);
      continue;
    }
    // The reply tells whether ephemeral keys have changed.
    if (skips_broadcasts()) up(make_message(RelayRequest{session_, RelayMode::kRounds}));
    begin_pull(action == Action::kReconcile || !replica_.holds_state());
  }
  if (!schedule_->pushing()) submit_wanted_ = false;
  if (schedule_->backing_off() && !welcomed()) {
    hello_at_ = schedule_->next_wake();
    if (link_ == Link::kJoining)
      set_link(Link::kLost, Code::kUnavailable, "no coordinator answers");
  }
  for (RecoveryStep& step : schedule_->take_steps()) tell(std::move(step));
}

void Agent::observe_for_interval(const Delivery& delivery) {
  schedule_->observe(delivery, now_.monotonic);
  const auto* queued = std::get_if<WriteQueued>(&delivery);
  const Pending* const pending = queued ? outbox_.find(queued->incarnation, queued->seq) : nullptr;
  // Votes, task reports and writes under a claim have deadlines.
  if (pending != nullptr &&
      (pending->mutation.fence || is_own_key(pending->mutation.entries.front().key.value())))
    schedule_->request();
}

Instant Agent::interval_wake() const {
  return schedule_ ? schedule_->next_wake() : Instant::never();
}

bool Agent::skips_broadcasts() const {
  return options_.interval && (coordinator_features_ & kFeatureSubscriptions) != 0;
}

Packing Agent::frame_compression() const {
  const bool supported = welcomed() && (coordinator_features_ & kFeatureTrees) != 0;
  return options_.interval && supported ? options_.interval->compression : Packing::kNone;
}

}  // namespace waggle
