#pragma once

// Answers deltas and queries. A reply may reflect commits that are not durable yet, because the
// host holds it back until they are.

#include <string>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/rate_limiter.h"
#include "coordinator/state/step_context.h"
#include "coordinator/status_reporter.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class Reads {
 public:
  Reads(StepContext& step, AccessControl& access, RateLimiter& limiter, SwarmMap& swarms,
        const RoundService& rounds, const StatusReporter& status)
      : step_(step),
        access_(access),
        limiter_(limiter),
        swarms_(swarms),
        rounds_(rounds),
        status_(status) {}

  void on_delta_request(const Session& session, const DeltaRequest& request);
  void on_ephemeral_request(const Session& session, const EphemeralRequest& request);
  void on_poll(const Session& session, const SubscriptionPoll& poll);
  void on_value_request(const Session& session, const ValueRequest& request);
  void on_query(const Session& session, const Query& query);

 private:
  // Why a delta cannot be served from the request's cursor, so that the reader needs a snapshot.
  [[nodiscard]] Violation check_cursor(const SwarmState& state, const DeltaRequest& request);
  void send_receipts(const Session& session, const ReceiptsQuery& query, QueryResult result);
  void send_history(const Session& session, const Ask& ask, QueryResult result);
  void deny(const Session& session, QueryResult result, std::string text);

  StepContext& step_;
  AccessControl& access_;
  RateLimiter& limiter_;
  SwarmMap& swarms_;
  const RoundService& rounds_;
  const StatusReporter& status_;
};

}  // namespace waggle::coord
