#pragma once

// A write of a large value reaches the agent core only once its bytes are stored. So that it means
// the same as a small one, its caller announces it first, and the core captures what it is based
// on.

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "agent/reading/received_versions.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/writes.h"

namespace waggle {

struct WriteStart {
  struct Captured {
    std::vector<agent_core::Basis> bases;  // of the entries; empty before the agent's first state
    FenceToken fence;
    Hlc timestamp;
    OwnThrough next_write;
  };

  std::vector<Entry> entries;  // without the bytes of puts
  // The caller keeps its later calls and notices behind the write, and earlier ones may follow the
  // announcement. Its claims and received versions then count as they are when the write arrives.
  bool keeps_order = false;
  std::optional<Captured> captured = {};  // only for the core
};

// For WriteCommand::start.
[[nodiscard]] inline std::shared_ptr<WriteStart> start_write(const std::vector<Entry>& entries) {
  auto start = std::make_shared<WriteStart>();
  for (const Entry& entry : entries) {
    const bool is_put = std::holds_alternative<PutOp>(entry.op);
    start->entries.push_back({entry.key, entry.expect, is_put ? PutOp{} : entry.op, {}});
  }
  return start;
}
// What to post, in the order of the agent's calls, before the write's values are stored.
[[nodiscard]] inline ReceivedCommand announcement(std::shared_ptr<WriteStart> start) {
  return {{item_of_note(std::move(start))}};
}

}  // namespace waggle
