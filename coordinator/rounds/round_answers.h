#pragma once

// Receives and screens the members' answers, also those that come after their round.

#include <cstdint>
#include <vector>

#include "coordinator/offers/answer_intake.h"
#include "coordinator/rounds/round_asker.h"
#include "coordinator/rounds/round_settler.h"
#include "coordinator/rounds/rounds.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RoundAnswers {
 public:
  RoundAnswers(StepContext& step, SwarmMap& swarms, AnswerIntake& intake, Rounds& rounds,
               RoundAsker& asker, RoundSettler& settler)
      : step_(step),
        swarms_(swarms),
        intake_(intake),
        rounds_(rounds),
        asker_(asker),
        settler_(settler) {}

  void on_state_response(const Session& session, const StateResponse& response);
  // Settles the member's offers whose outcome or late answer was lost.
  void on_heartbeat(const Session& member, const AgentHeartbeat& heartbeat);
  // For an answer that arrived while its round was being settled.
  void on_belated_answer(RoundId round, Swarm& swarm, const AgentId& agent, MemberAnswer answer);

 private:
  // `round` is null if the answer is too late for it.
  [[nodiscard]] Screening screen(const Swarm& swarm, const Session& session, const Round* round,
                                 const Answer& answer, std::uint64_t& new_keys);
  void on_unusable_answer(const Session& session, Round& round, AnswerIntake::Progress progress);
  void spend_refused(Swarm& swarm, const Session& session, RoundId id,
                     std::vector<OfferOutcome> refusals);
  void on_late_answer(RoundId round, const SwarmId& swarm, const AgentId& agent,
                      MemberAnswer answer);
  [[nodiscard]] bool has_usable_offer(const Swarm& swarm, Round& round, const AgentId& member,
                                      const AnswerList& answer) const;

  StepContext& step_;
  SwarmMap& swarms_;
  AnswerIntake& intake_;
  Rounds& rounds_;
  RoundAsker& asker_;
  RoundSettler& settler_;
};

}  // namespace waggle::coord
