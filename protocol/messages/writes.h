#pragma once

// Durable writes and their results.

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/message.h"
#include "protocol/writes/mutation.h"

namespace waggle {

struct Submit {
  static constexpr MessageKind kKind{10, "submit"};
  SessionId session;
  Epoch epoch;
  std::vector<OwnThrough> confirmed;  // results received, per incarnation
  std::vector<Mutation> mutations;    // one incarnation, rising seqs
  // At a coordinator, their encoding instead; see protocol/writes/packed_mutations.h.
  std::string packed = {};
};
struct MutationResult {
  Incarnation incarnation;
  Seq seq;
  Outcome outcome;
  // The number of following mutations that were committed at the following
  // revisions. The agent's codec expands them into separate results.
  std::uint32_t followers = 0;
};
// Appends one result for each mutation of the run.
void expand_run(MutationResult run, std::vector<MutationResult>& results);
struct SubmitResult {
  static constexpr MessageKind kKind{11, "submit_result"};
  SessionId session;
  Epoch epoch;
  std::vector<MutationResult> results;
};

}  // namespace waggle
