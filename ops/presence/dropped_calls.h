#pragma once

// Calls with privacy settings that never reach an agent core as they were meant. The agent must
// still learn of each; see features/presence/blocking.h.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>

#include "ops/operation.h"

namespace waggle::cli {

// Fails with `error`. But if the text, which need not be valid JSON, mentions privacy settings,
// this returns a request that blocks the entities that it names, and then fails.
[[nodiscard]] Result<Request> refuse_call(std::string_view text, Error error, const AgentId& agent);
// Arguments with which any operation does that. Returns nothing if the text blocks no entity.
[[nodiscard]] std::optional<Json> unparsed_arguments(std::string_view text,
                                                     const std::string& error);
inline constexpr std::string_view kUnparsedCall = "unparsed_call";

// The calls that a queue has refused or withdrawn. Each counts in its turn: after the earlier
// calls, which could unblock its entities, and before the later ones.
class DroppedCalls {
 public:
  // Positions increase with each queued call. A refused call has that of the last one queued.
  using Position = std::uint64_t;
  static constexpr Position kEnd = UINT64_MAX;

  // Beyond limits::kBlockedEntities names, every entity is blocked.
  void add(const Result<Request>& call, Position position);
  // Returns a request that blocks entities dropped before `position`, until none is left.
  [[nodiscard]] std::optional<Request> take_before(Position position);

 private:
  std::set<std::tuple<Position, std::string, std::string>> entities_;  // with space and name
};

}  // namespace waggle::cli
