#pragma once

// The calls with privacy settings that a queue has refused or withdrawn. The agent must learn of
// each in its turn: after the earlier calls, which could unblock its entities, and before the later
// ones. See features/presence/blocking.h.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "base/json/json_document.h"

namespace waggle::cli {

class DroppedCalls {
 public:
  // Positions increase with each queued call. A refused call has that of the last one queued.
  using Position = std::uint64_t;
  static constexpr Position kEnd = UINT64_MAX;

  // Takes any {"op":NAME, ...arguments}. Keeps up to limits::kBlockedEntities names.
  void add(const Json& call, Position position);
  // Returns a call that fails and blocks entities dropped before `position`, until none is left.
  [[nodiscard]] std::optional<Json> take_before(Position position);

 private:
  std::set<std::tuple<Position, std::string, std::string>> entities_;  // with space and name
};

}  // namespace waggle::cli
