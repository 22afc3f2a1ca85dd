#pragma once

// Gives an agent and its instances one vote in a quorum. For each key, the vote goes to one of
// them: one with an offer, or else one that answered, which votes for the current value.
// Among equals it goes to the lowest id, so the order of the answers does not matter.

#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"
#include "resolver/policy.h"
#include "resolver/round.h"

namespace waggle {

class InstanceVotes {
 public:
  // While a round collects answers, a silent instance may still bring an offer. It then holds the
  // vote, so that the round cannot end on the answer of an instance that has nothing to offer.
  enum class Silent : std::uint8_t { kAwaited, kIgnored };
  struct Member {
    bool asked = false;
    std::optional<AnswerKind> rest;  // its answer for the keys it did not name; empty: silent
  };

  explicit InstanceVotes(Silent silent) : silent_(silent) {}

  // Adds an instance of `voter`, or `voter` itself. Call it before weigh().
  void add(const AgentId& voter, const AgentId& id, Member member);
  // The policy with the weights that hold for a key which no answer names. `policy` must
  // outlive this object.
  [[nodiscard]] const Policy* weigh(const Policy* policy);
  // Moves the votes to the instances that named the question's key. The question must have been
  // counted by the result of weigh(). Its policy is valid until the next call.
  void reassign(RoundQuestion& question);

 private:
  using Members = std::map<AgentId, Member>;
  using Named = std::map<AgentId, AnswerKind>;

  [[nodiscard]] bool applies_to(const Policy& policy) const;
  [[nodiscard]] int rank(const AgentId& id, const Member& member, const Named& named) const;
  [[nodiscard]] const AgentId& speaker(const Members& members, const Named& named) const;

  Silent silent_;
  std::map<AgentId, Members> members_;  // by voter
  std::map<AgentId, AgentId> voters_;   // by member
  std::map<const Policy*, Policy> weighed_;
  std::map<const Policy*, Policy> reassigned_;
};

}  // namespace waggle
