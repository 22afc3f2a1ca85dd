#pragma once

// A full replica that sends and fetches in batches, as its IntervalSchedule decides.

#include "agent/following/full_follower.h"
#include "agent/following/interval_schedule.h"
#include "agent/writing/outbox.h"

namespace waggle::agent_core {

class IntervalFollower final : public FullFollower, private DeliveryFilter {
 public:
  IntervalFollower(const Parts& parts, const HeldState& stored, const Outbox& outbox);

  void sync_soon() override { schedule_.request(); }
  void exchange() override;
  [[nodiscard]] Sending take_sending() override;
  [[nodiscard]] Instant next_wake() const override;

 private:
  void on_catch_up_requested() override {}
  bool filter(Delivery& delivery) override;

  const Outbox& outbox_;
  IntervalSchedule schedule_;
  bool push_begun_ = false;
};

}  // namespace waggle::agent_core
