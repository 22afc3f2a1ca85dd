#pragma once

// The rounds that were decided before all members had answered. Such a decision also spends the
// offers of the missing members, so that their speed does not affect the next round. The
// coordinator has not seen those offers, and recognizes them by their timestamps.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/offers/spent_offers.h"

namespace waggle::coord {

class EarlyDecisions final : public SwarmService {
 public:
  struct DecidedKey : AskedKey {
    bool detached = false;    // a round cannot use any offer for it
    bool by_silence = false;  // see RoundDecision
  };
  struct Decision {
    RoundId round;
    Revision head;  // at the asking
    Hlc asked;
    Hlc decided;                   // by the wall clock, which `asked` can be ahead of
    std::vector<DecidedKey> keys;  // sorted, as the decision left them

    [[nodiscard]] std::uint64_t latest_millis() const { return std::max(asked, decided).millis(); }
  };

  EarlyDecisions(StepContext& step, SideTables& tables) : step_(step), tables_(tables) {}

  void add(Decision decision, std::vector<AgentId> missing);
  [[nodiscard]] bool misses(const AgentId& member, RoundId round) const;
  struct Late : SpentOffers::Spent {
    bool stands = false;  // it lost only to members without an offer, and is not spent
    const Decision* decision = nullptr;  // until on_answer(); null if the offer is refused
  };
  // The outcome of an offer in the member's answer to `round`, if it was made before a decision.
  [[nodiscard]] std::optional<Late> outcome_of(const AgentId& member, RoundId round,
                                               const Answer& answer) const;
  void on_answer(const AgentId& member, RoundId round);
  // Forgets the decisions for which the member has no offer, and returns those to ask it about.
  [[nodiscard]] std::vector<const Decision*> on_heartbeat(const AgentId& member,
                                                          const AgentHeartbeat& heartbeat);

  void restore() override;

 private:
  struct Kept : Decision {
    std::size_t missing = 0;
    std::size_t bytes = 0;
  };
  using Decisions = std::map<std::string, Kept>;  // by the key of their row, oldest first
  struct Missed {
    Decisions::iterator decision;
    std::uint32_t heartbeats = 0;
    bool asked_again = false;
  };
  using ByMember = std::multimap<AgentId, Missed>;

  void insert(const std::string& row_key, Decision decision, const std::vector<AgentId>& missing);
  ByMember::iterator erase(ByMember::iterator missed);

  StepContext& step_;
  SideTables& tables_;
  Decisions decisions_;
  ByMember missed_;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::coord
