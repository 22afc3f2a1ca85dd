#pragma once

// Remembers a swarm's recent rounds in memory, for operators. Receipts are the durable record.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/swarm_service.h"

namespace waggle::coord {

struct FinishedRound {
  RoundId id;
  RoundOutcome outcome = RoundOutcome::kUnchanged;
  std::string text;
  std::int64_t wall_millis = 0;
  std::int64_t elapsed_millis = 0;
  bool scheduled = false;
  bool dry_run = false;
  std::size_t expected = 0;
  AgentSample missing{};
  std::size_t key_count = 0;
  std::vector<KeyAnswers> keys;    // may be fewer than key_count
  std::uint64_t scope = 0;         // equal for rounds on the same keys
  std::vector<Key> first_asked{};  // of its keys or globs; empty: all keys
  bool lacked_offers = false;
  bool timed_out = false;  // for lack of offers or answers
};

// Adds a decided key to Round::key_answers if there is room.
void note_answers(Round& round, const Settlement& settlement, const KeyReport& report);

class RoundJournal final : public SwarmService {
 public:
  // Takes the round's key_answers.
  void record(Round& round, const SyncReport& report, std::int64_t wall_millis);
  // Newest first.
  [[nodiscard]] const std::deque<FinishedRound>& rounds() const { return rounds_; }

  // Forgets the offers for deleted keys, so that a purged value does not survive here.
  void on_commit(const Commit& commit) override;
  void on_clear() override;

 private:
  void forget_offers(const Key& key);

  std::deque<FinishedRound> rounds_;
  std::multiset<Key> keys_;  // of all of rounds_
};

}  // namespace waggle::coord
