#pragma once

// Runs sync rounds: asks the live members for their state, collects the answers, commits what the
// policies decide, and reports to the caller. Rounds tracks the open rounds, and resolver/round.h
// decides each key.

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/rounds/rounds.h"
#include "coordinator/rounds/scheduler.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RoundService {
 public:
  RoundService(StepContext& step, AccessControl& access, SwarmMap& swarms)
      : step_(step),
        access_(access),
        swarms_(swarms),
        rounds_(step.options().policies),
        scheduler_(step.options().schedules, step.store().schedules) {}

  void on_sync_request(const Session& session, const SyncRequest& request);
  void on_state_response(const Session& session, const StateResponse& response);

  // Both run once per group: the first before commits are published, the second after.
  void conclude_finished();
  void ask_pending();

  void sweep() { rounds_.forget_decided(step_.now()); }
  [[nodiscard]] Instant next_wake() const {
    return std::min(rounds_.next_wake(step_.now()),
                    std::max(scheduler_.next_wake(), step_.rejoin_ends()));
  }
  [[nodiscard]] const Scheduler& scheduler() const { return scheduler_; }
  [[nodiscard]] std::size_t open_rounds(const SwarmId& swarm) const { return rounds_.open(swarm); }

 private:
  [[nodiscard]] Status check_access(const Session& session, const SyncRequest& request);
  void start_scheduled();
  void store_schedules();
  // Queues the round, or reports why it was not admitted.
  void enqueue(Round round, const Status& admitted);

  void ask(Round round);
  // Adds the live members that the round concerns and that are not in its roster yet.
  void extend_roster(const Swarm& swarm, Round& round);
  // Asks new members, and again those that have not offered.
  void poll_for_offers(Round& round);
  void report_too_few_offers(Round& round);
  [[nodiscard]] static bool has_private_keys(const Swarm& swarm, const Round& round);
  [[nodiscard]] StateRequest state_request(const Round& round, const AgentId& member);
  // `new_keys` counts the keys that the offers of this response would create.
  [[nodiscard]] static std::optional<OfferOutcome> check_offer(const Swarm& swarm,
                                                               const Session& session,
                                                               const Answer& answer,
                                                               std::uint64_t& new_keys);

  void conclude(RoundId id);
  // Returns false if keys are left for a later group.
  [[nodiscard]] bool settle_slice(Round& round);
  // Answers the selected offers for the keys in (after, through].
  void send_offer_results(const Swarm& swarm, const Round& round, const Settlement& settlement,
                          const Key& after, const Key& through,
                          const std::function<bool(const AgentId&, const Answer&)>& selected);

  void keep_for_late_answers(Round& round);
  void on_late_answer(const SwarmId& swarm, const AgentId& agent, StateResponse response);
  // Decides again with a late answer, and commits the keys whose result changes.
  void amend_round(DecidedRound& decided);

  void report_or_ask_again(Round round);
  // A key that the caller may not read is reported only if the caller named it, and without
  // details.
  void redact_reports(Round& round);
  void report(Round& round, RoundOutcome outcome, Code code, std::string text);

  StepContext& step_;
  AccessControl& access_;
  SwarmMap& swarms_;
  Rounds rounds_;
  Scheduler scheduler_;
  std::vector<Round> to_ask_again_;
  std::uint64_t purges_seen_ = 0;
};

}  // namespace waggle::coord
