#pragma once

// Gives an agent and its instances one vote in a quorum. For each key, the vote goes to one of
// them: one with an offer, or else one that confirms the current value, or else any that answered.
// Among equals it goes to the lowest id, so the order of the answers does not matter.

#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "resolver/policy.h"
#include "resolver/round.h"

namespace waggle {

struct Round;

class InstanceVotes {
 public:
  // While a round collects answers, a silent instance may still bring an offer. It then holds the
  // vote, so that the round cannot end on the answer of an instance that has nothing to offer.
  enum class Silent : std::uint8_t { kAwaited, kIgnored };

  InstanceVotes(const Round& round, Silent silent) : round_(round), silent_(silent) {}

  // The policy with the weights that hold for a key which no answer names.
  [[nodiscard]] const Policy& weigh(const Policy& policy);
  // Moves the votes to the instances that named the question's key. The question must have been
  // counted by the result of weigh(). Its policy is valid until the next call.
  void reassign(RoundQuestion& question);

 private:
  using Named = std::map<AgentId, AnswerKind>;

  [[nodiscard]] bool applies_to(const Policy& policy) const;
  [[nodiscard]] int rank(const AgentId& member, const Named& named) const;
  [[nodiscard]] const AgentId& speaker(const AgentId& voter, const Named& named) const;

  const Round& round_;
  Silent silent_;
  std::map<AgentId, std::vector<AgentId>> members_;  // by voter; only voters that have instances
  std::map<const Policy*, Policy> weighed_;
  std::map<const Policy*, Policy> reassigned_;
};

}  // namespace waggle
