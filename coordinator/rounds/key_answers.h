#pragma once

// Who answered what about one key of a round, cut to a bounded size.

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "protocol/messages/rounds.h"

namespace waggle {

// Counts agents and names the first few.
struct AgentSample {
  static constexpr std::size_t kNamed = 24;

  void add(const AgentId& agent) {
    if (++count <= kNamed) names.push_back(agent.value());
  }

  std::size_t count = 0;
  std::vector<std::string> names;
};

// The members that gave the same answer.
struct AnswerGroup {
  AnswerKind kind = AnswerKind::kSame;
  AgentSample agents;
  std::optional<std::string> excerpt;  // of the offered value
  Hlc latest;                          // the newest timestamp among the offers
  bool won = false;
};

struct KeyAnswers {
  KeyReport report;
  std::string rule;                 // as in a receipt; empty if there was nothing to decide
  std::vector<AnswerGroup> groups;  // the winner first, then by size
  std::size_t omitted_groups = 0;
};

}  // namespace waggle
