#pragma once

// Sends an agent's answers to sync rounds, as deltas to its previous answer for the same keys.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "agent/session_link.h"
#include "protocol/messages/rounds.h"

namespace waggle::agent_core {

struct SentAnswer {
  std::uint64_t scope = 0;
  std::vector<Answer> entries;  // sorted by key
  Hash128 digest = {};
  std::size_t bytes = 0;  // of memory
};
using SentAnswerPtr = std::shared_ptr<const SentAnswer>;

[[nodiscard]] std::size_t memory_of(const std::vector<Answer>& answers);

class AnswerSender {
 public:
  explicit AnswerSender(SessionLink& link) : link_(link) {}

  // The answer that the coordinator should still have for the same keys, or null.
  [[nodiscard]] SentAnswerPtr previous(const StateRequest& request);
  // The answers of `whole` are sorted by key.
  SentAnswerPtr send(const StateRequest& request, StateResponse whole, SendOrder order);
  // Frees the answers if none has been sent for an hour. Call it regularly.
  void forget_unused(Instant now);

 private:
  void remember(const SentAnswerPtr& answer);

  SessionLink& link_;
  SessionId session_;
  Instant unused_since_ = Instant::never();
  std::deque<SentAnswerPtr> sent_;  // in this session; the most recent last
};

}  // namespace waggle::agent_core
