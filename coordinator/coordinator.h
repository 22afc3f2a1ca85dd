#pragma once

// The coordinator's core: it orders the commits of its swarms, has them stored, publishes them, and
// brings returning agents up to date. It is a deterministic state machine (protocol/event.h).
//
// This class only passes events and time to its components, which are listed at the end. The
// components of each swarm are listed in swarm.h.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/options.h"
#include "coordinator/services/ephemeral_keys.h"
#include "coordinator/state/swarm_state.h"
#include "features/claims/claims.h"
#include "memory/commit_store.h"
#include "protocol/event.h"

namespace waggle {

struct CoordinatorGauges;

namespace coord {
class StepContext;
class AccessControl;
class RateLimiter;
class SwarmMap;
class RoundService;
class StatusReporter;
class Reads;
class Membership;
class SwarmAdmin;
class Router;
class ScheduleRunner;
}  // namespace coord

class Coordinator final : public Core {
 public:
  // `records` holds those that the store has streamed instead of listing them in `recovered`.
  Coordinator(CoordinatorOptions options, CoordinatorState recovered, RecordTables records = {});
  ~Coordinator() override;

  void step(const Event& event, const Now& now, Actions& actions) override;
  void finish(const Now& now, Actions& actions) override;
  void express(const Now& now, ExpressActions& actions) override;
  [[nodiscard]] bool full() const override;

  // Read-only views. The pointers are null for an unknown swarm.
  [[nodiscard]] Epoch epoch() const;
  [[nodiscard]] std::vector<SwarmId> swarms() const;
  [[nodiscard]] const SwarmState* swarm(const SwarmId& id) const;
  [[nodiscard]] const EphemeralKeys* ephemeral(const SwarmId& id) const;
  [[nodiscard]] const Claims* claims(const SwarmId& id) const;
  [[nodiscard]] const Sessions& sessions() const;
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counters() const;
  [[nodiscard]] CoordinatorGauges gauges() const;
  void check_invariants() const;

 private:
  void dispatch(const Event& event);
  void tick();
  [[nodiscard]] bool woke_late_by(Millis margin) const;
  [[nodiscard]] Instant next_wake() const;

  // Each component uses only those above it.
  std::unique_ptr<coord::StepContext> step_;          // time, options, sessions, output
  std::unique_ptr<coord::AccessControl> access_;      // permissions and the audit log
  std::unique_ptr<coord::RateLimiter> limiter_;       // per-sender rate limits
  std::unique_ptr<coord::SwarmMap> swarms_;           // each swarm's ledger and services
  std::unique_ptr<coord::ScheduleRunner> schedules_;  // recurring rounds and tasks
  std::unique_ptr<coord::RoundService> rounds_;       // sync rounds
  std::unique_ptr<coord::StatusReporter> status_;     // swarm list and counters
  std::unique_ptr<coord::Reads> reads_;               // deltas and queries
  std::unique_ptr<coord::Membership> membership_;     // joining, heartbeats, leaving
  std::unique_ptr<coord::SwarmAdmin> admin_;          // compacting and deleting swarms
  std::unique_ptr<coord::Router> router_;             // message dispatch

  bool started_ = false;
  Instant last_step_{0};
  Instant next_sweep_;
  Instant expected_wake_ = Instant::never();
};

}  // namespace waggle
