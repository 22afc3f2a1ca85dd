#include "agent/following/interval_follower.h"

#include <algorithm>
#include <utility>

#include "agent/following/full_follower.h"
#include "agent/following/interval_schedule.h"
#include "agent/following/partial_follower.h"
#include "protocol/keys/keyspace.h"

namespace waggle::agent_core {
namespace {

// `Kind` is a Follower that also has pulling(), chunks_pulled() and begin_pull().
template <typename Kind>
class IntervalFollower final : public Kind, private DeliveryFilter {
 public:
  using Sending = Follower::Sending;

  IntervalFollower(const Follower::Parts& parts, const HeldState& stored)
      : Kind(parts, stored), schedule_(*parts.step.options().interval) {
    step_.add_filter(*this);
  }

  void sync_soon() override { schedule_.request(); }

  void exchange() override {
    Kind::exchange();
    if (link_.ended()) return;
    while (advance_schedule()) Kind::exchange();
    if (schedule_.backing_off() && !link_.welcomed()) {
      link_.join_at(schedule_.next_wake());
      if (link_.state() == Link::kJoining)
        link_.report(Link::kLost, Code::kUnavailable, "no coordinator answers");
    }
    for (RecoveryStep& recovery : schedule_.take_steps()) step_.deliver(std::move(recovery));
  }

  [[nodiscard]] Sending take_sending() override {
    const bool begun = std::exchange(push_begun_, false);
    if (!schedule_.pushing()) return Sending::kNotYet;
    return begun ? Sending::kNow : Sending::kAsWritten;
  }

  [[nodiscard]] Instant next_wake() const override {
    return std::min(Kind::next_wake(), schedule_.next_wake());
  }

 private:
  using Kind::link_;
  using Kind::outbox_;
  using Kind::step_;

  // Returns false if there was nothing to do.
  bool advance_schedule() {
    using Action = IntervalSchedule::Action;
    const Action action = schedule_.advance({step_.now(), link_.attached(), Kind::pulling(),
                                             outbox_.unanswered(), Kind::catch_up_requests(),
                                             Kind::chunks_pulled(), step_.after_transfers({})});
    if (action == Action::kPush) {
      step_.count("interval_syncs");
      push_begun_ = true;
      if (link_.state() == Link::kLost) link_.join_now();
    } else if (action != Action::kNone) {
      // The reply tells whether ephemeral keys have changed. A subscription carries its own.
      if (link_.polls() && Kind::subscriptions() == nullptr)
        link_.send(make_message(RelayRequest{link_.session(), RelayMode::kRounds}));
      Kind::begin_pull(action == Action::kReconcile);
    }
    return action != Action::kNone;
  }

  void on_catch_up_requested() override {}
  void on_reload() override { schedule_.note_reload(); }

  bool filter(Delivery& delivery) override {
    schedule_.observe(delivery, step_.now());
    const auto* queued = get_if<WriteQueued>(&delivery);
    const Pending* const pending =
        queued ? outbox_.find(queued->incarnation, queued->seq) : nullptr;
    // Votes, task reports and writes under a claim have deadlines.
    if (pending != nullptr &&
        (pending->mutation.fence || is_own_key(pending->mutation.entries.front().key.value())))
      schedule_.request();
    return true;
  }

  IntervalSchedule schedule_;
  bool push_begun_ = false;
};

}  // namespace

std::unique_ptr<Follower> make_interval_follower(const Follower::Parts& parts,
                                                 const HeldState& stored) {
  if (parts.step.options().partial)
    return std::make_unique<IntervalFollower<PartialFollower>>(parts, stored);
  return std::make_unique<IntervalFollower<FullFollower>>(parts, stored);
}

}  // namespace waggle::agent_core
