#pragma once

// The reports of recent rounds. A caller that repeats its request gets the same report, because
// another round would find the offers consumed.

#include <cstddef>
#include <map>

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

class RecentReports {
 public:
  explicit RecentReports(StepContext& step) : step_(step) {}

  // `rights` are those for which the report was redacted; null if they are the public ones.
  void add(const Round& round, const MessagePtr& report, RightsPtr rights);
  // Returns false if the call needs a new round.
  [[nodiscard]] bool answer(const Session& session, const RoundCall& call);
  // Forgets the reports for the process of this call.
  void forget(RoundCall caller);
  void sweep();
  // A report can quote an offer.
  void on_purge();

 private:
  struct Sent {
    Instant at;
    SessionId session;
    RightsPtr rights;
    MessagePtr report;  // null if there was no room for it
    std::size_t bytes = 0;
  };

  StepContext& step_;
  std::map<RoundCall, Sent> sent_;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::coord
