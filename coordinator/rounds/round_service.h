#pragma once

// Runs sync rounds: admits the callers' requests, and takes each round from its asking to its
// report. Rounds tracks the open rounds, and resolver/round.h decides each key.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/rounds/round_answers.h"
#include "coordinator/schedules/schedule_runner.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RoundService {
 public:
  RoundService(StepContext& step, AccessControl& access, SwarmMap& swarms,
               ScheduleRunner& schedules)
      : step_(step),
        access_(access),
        swarms_(swarms),
        schedules_(schedules),
        rounds_(step.options().policies),
        reporter_(step, swarms, schedules),
        asker_(step, access, swarms, rounds_, reporter_),
        settler_(step, swarms, rounds_, reporter_),
        answers_(step, swarms, intake_, rounds_, asker_, settler_) {}

  [[nodiscard]] RoundAsker& asker() { return asker_; }
  [[nodiscard]] RoundSettler& settler() { return settler_; }
  [[nodiscard]] RoundAnswers& answers() { return answers_; }
  [[nodiscard]] const Rounds& rounds() const { return rounds_; }
  [[nodiscard]] std::vector<ScheduleInfo> schedules() const { return schedules_.status(); }
  [[nodiscard]] std::size_t open_rounds(const SwarmId& swarm) const { return rounds_.open(swarm); }

  void restore() { reporter_.recent().restore(); }
  void on_sync_request(const Session& session, const SyncRequest& request);
  // The session no longer waits for that round, or with request 0 for any.
  void withdraw(const Session& session, RequestId request);
  void on_bye(const Session& session);
  void sweep();
  void on_job_done(const JobPtr& job);
  void on_ancestor_loaded();
  // These run once per group: the first before commits are published, the second after.
  void conclude_finished();
  void ask_pending();

 private:
  // Ends the rounds whose callers have gone without a goodbye.
  void check_callers();
  [[nodiscard]] Status check_access(const Session& session, const SyncRequest& request);
  // Queues the round, or reports why it was not admitted.
  void enqueue(Round&& round, const Status& admitted);
  [[nodiscard]] bool lost_offering_member(const Round& round) const;
  void conclude(RoundId id);
  void report_or_ask_again(Round&& round);

  StepContext& step_;
  AccessControl& access_;
  SwarmMap& swarms_;
  ScheduleRunner& schedules_;
  AnswerIntake intake_;  // must outlive the members below, which hold answers
  Rounds rounds_;
  RoundReporter reporter_;
  RoundAsker asker_;
  RoundSettler settler_;
  RoundAnswers answers_;
  std::uint64_t purges_seen_ = 0;
};

}  // namespace waggle::coord
