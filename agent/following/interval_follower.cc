#include "agent/following/interval_follower.h"

#include <algorithm>
#include <utility>

#include "consensus/own_keys.h"

namespace waggle::agent_core {

IntervalFollower::IntervalFollower(const Parts& parts, const HeldState& stored,
                                   const Outbox& outbox)
    : FullFollower(parts, stored), outbox_(outbox), schedule_(*parts.step.options().interval) {
  step_.add_filter(*this);
}

void IntervalFollower::exchange() {
  using Action = IntervalSchedule::Action;
  if (link_.ended()) return;
  while (true) {
    const Action action =
        schedule_.advance({step_.now(), link_.attached(), pulling(), outbox_.unanswered(),
                           catch_up_requests(), chunks_pulled()});
    if (action == Action::kNone) break;
    if (action == Action::kPush) {
      step_.count("interval_syncs");
      push_begun_ = true;
      if (link_.state() == Link::kLost) link_.join_now();
      continue;
    }
    // The reply tells whether ephemeral keys have changed.
    if (link_.polls()) link_.send(make_message(RelayRequest{link_.session(), RelayMode::kRounds}));
    begin_pull(action == Action::kReconcile);
  }
  if (schedule_.backing_off() && !link_.welcomed()) {
    link_.join_at(schedule_.next_wake());
    if (link_.state() == Link::kJoining)
      link_.report(Link::kLost, Code::kUnavailable, "no coordinator answers");
  }
  for (RecoveryStep& recovery : schedule_.take_steps()) step_.deliver(std::move(recovery));
}

Follower::Sending IntervalFollower::take_sending() {
  const bool begun = std::exchange(push_begun_, false);
  if (!schedule_.pushing()) return Sending::kNotYet;
  return begun ? Sending::kNow : Sending::kAsWritten;
}

Instant IntervalFollower::next_wake() const {
  return std::min(FullFollower::next_wake(), schedule_.next_wake());
}

bool IntervalFollower::filter(Delivery& delivery) {
  schedule_.observe(delivery, step_.now());
  const auto* queued = std::get_if<WriteQueued>(&delivery);
  const Pending* const pending = queued ? outbox_.find(queued->incarnation, queued->seq) : nullptr;
  // Votes, task reports and writes under a claim have deadlines.
  if (pending != nullptr &&
      (pending->mutation.fence || is_own_key(pending->mutation.entries.front().key.value())))
    schedule_.request();
  return true;
}

}  // namespace waggle::agent_core
