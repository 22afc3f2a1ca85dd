#pragma once

// Measures requests on their way through a coordinator's transport. The times therefore include
// the wait for the disk, and the core needs no precise clock.

#include <chrono>
#include <map>

#include "base/metrics.h"
#include "coordinator/coordinator.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"
#include "runtime/io/host.h"

namespace waggle {

struct TrafficTotals {
  DurationHistogram commits;
  DurationHistogram catch_ups;
  std::map<Code, std::uint64_t> writes;
  std::map<Code, std::uint64_t> errors;  // of requests other than writes
  std::uint64_t delta_sent_bytes = 0;
  std::uint64_t delta_saved_bytes = 0;
};

class TrafficMeter final : public Transport {
 public:
  // Borrows both until the next call.
  void attach(Transport& transport, const Coordinator& core);
  void forget_ended_sessions();
  [[nodiscard]] const TrafficTotals& totals() const { return totals_; }

  void receive(std::vector<Event>& events, std::size_t max) override;
  [[nodiscard]] bool take_in() override { return transport_->take_in(); }
  void send(const Send& send) override;

 private:
  using Time = std::chrono::steady_clock::time_point;
  // One batch of each session is timed at a time. Its first write identifies it.
  struct TimedWrite {
    Time start;
    Incarnation incarnation;
    Seq seq;
  };
  struct TimedCatchUp {
    Time start;
    bool from_cursor = false;
    std::uint64_t bytes = 0;
  };

  void on_request(const Message& message);
  void on_reply(const Message& message);
  void on_results(const SubmitResult& reply);
  void on_chunk(const DeltaChunk& chunk);

  Transport* transport_ = nullptr;
  const Coordinator* core_ = nullptr;
  std::map<SessionId, TimedWrite> writes_;
  std::map<SessionId, TimedCatchUp> catch_ups_;
  TrafficTotals totals_;
};

}  // namespace waggle
