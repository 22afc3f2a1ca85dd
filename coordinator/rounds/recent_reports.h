#pragma once

// The reports of recent rounds. A caller that repeats its request gets the same report, because
// another round would find the offers spent. A short form is stored with the round's commit, so
// this also holds after a restart.

#include <cstddef>
#include <map>
#include <string>

#include "coordinator/rounds/round.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RecentReports {
 public:
  RecentReports(StepContext& step, SwarmMap& swarms) : step_(step), swarms_(swarms) {}

  void restore();
  // The round has made its first commit.
  void note_commit(const Round& round);
  void add(const Round& round, const MessagePtr& report);
  // Returns false if the call needs a new round. For `named`, see redact_key_reports().
  [[nodiscard]] bool answer(const Session& session, const RoundCall& call, bool named);
  // The call's round, if a restart has ended it between its first commit and its report.
  [[nodiscard]] RoundId interrupted(const RoundCall& call) const;
  // Forgets the reports for the process of this call.
  void forget(RoundCall caller);
  void sweep();
  // A report can quote an offer.
  void on_purge();

 private:
  struct Sent {
    Instant at;
    Millis lifetime;
    SessionId session = {};
    MessagePtr report = {};  // null for a dry run, and until the round has ended
    RoundId committed = {};
    std::size_t bytes = 0;
  };
  using ByCall = std::map<RoundCall, Sent>;

  void insert(const RoundCall& call, Sent sent);
  void store(const RoundCall& call, const Sent& sent);
  ByCall::iterator erase(ByCall::iterator entry);
  void make_room();

  StepContext& step_;
  SwarmMap& swarms_;
  ByCall sent_;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::coord
