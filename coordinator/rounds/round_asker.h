#pragma once

// Fixes the roster of a round, sends its state requests, and asks or probes the silent members.

#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/rounds/round_reporter.h"
#include "coordinator/rounds/rounds.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RoundAsker {
 public:
  RoundAsker(StepContext& step, AccessControl& access, SwarmMap& swarms, Rounds& rounds,
             RoundReporter& reporter)
      : step_(step), access_(access), swarms_(swarms), rounds_(rounds), reporter_(reporter) {}

  [[nodiscard]] Instant next_wake() const {
    return wakes_at_once_ ? step_.now() : rounds_.next_wake(step_.now());
  }
  void ask_again(Round&& round) { to_ask_again_.push_back(std::move(round)); }
  [[nodiscard]] static AskedKey asked_key(const Swarm& swarm, const Key& key);
  [[nodiscard]] StateRequest state_request(const Round& round, const AgentId& member);
  // Asks a member that has just attached about the open rounds that miss it.
  void ask_returned(const Session& member);
  // Asks everybody again, because answers may have become outdated during the wait.
  void ask_after_wait(RoundId id);
  // Starts the rounds whose turn has come, and polls, reminds and probes for the others.
  void ask_due();

 private:
  [[nodiscard]] static bool has_private_keys(const Swarm& swarm, const Round& round);
  // Adds the members that the round concerns and that are not in its roster yet.
  void extend_roster(const Swarm& swarm, Round& round);
  void add_absent_voters(const Swarm& swarm, Round& round);
  void ask_member(const Round& round, const AgentId& member);
  // Asks new members, and again those that have not offered.
  void poll_for_offers(Round& round);
  // Probes the connections of the silent members, and stops waiting for those that have gone.
  void probe_missing(Round& round);
  void ask(Round&& round);

  StepContext& step_;
  AccessControl& access_;
  SwarmMap& swarms_;
  Rounds& rounds_;
  RoundReporter& reporter_;
  std::vector<Round> to_ask_again_;
  bool wakes_at_once_ = false;  // a round has stopped waiting for a member
};

}  // namespace waggle::coord
