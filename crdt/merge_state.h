#pragma once

// What the coordinator remembers about a key so that later sync rounds merge correctly. It is
// stored with the key's record, but is not part of the value and is never sent to replicas.

#include <cstddef>
#include <cstdint>
#include <flat_map>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/hlc.h"
#include "base/ids.h"
#include "crdt/value.h"

namespace waggle {

// An application's vector clock. A missing entry counts as 0.
using VectorClock = std::map<std::string, std::uint64_t>;
[[nodiscard]] std::size_t size_of(const VectorClock& clock);

// Identifies a field by the hash of its path. The hash function is part of the store format.
using PathHash = std::uint64_t;
inline constexpr PathHash kRootPath = 0;
[[nodiscard]] PathHash child_path(PathHash parent, std::string_view name);

// Where a share's fraction is kept, in units of 1 / Amount::kScale. No field has this path.
[[nodiscard]] PathHash fraction_path(PathHash counter);

// Tells the processes of one agent apart. 0: unknown.
using RunId = std::uint64_t;

// The last running total that an agent offered for a counter.
struct OfferedTotal {
  std::int64_t total = 0;
  RunId run = 0;      // the process that offered it
  RunId refused = 0;  // a later process that offered less without saying why, or kDeleted
  // The counter was deleted since, so the total is no part of its sum and no later process is
  // refused.
  static constexpr RunId kDeleted = UINT64_MAX;
  [[nodiscard]] bool was_deleted() const { return refused == kDeleted; }
  friend bool operator==(const OfferedTotal&, const OfferedTotal&) = default;
};

struct MergeState {
  using Shares = std::flat_map<std::pair<PathHash, AgentId>, OfferedTotal>;
  Shares shares;
  // When a field was last observed, where the record's own timestamps do not tell.
  std::map<PathHash, Hlc> stamps;
  VectorClock clock;

  // Inserts or replaces, in linear time. Of two changes of one share, the later counts.
  void set_shares(std::vector<Shares::value_type> changes);
  [[nodiscard]] bool empty() const { return shares.empty() && stamps.empty() && clock.empty(); }
  [[nodiscard]] std::size_t bytes() const;  // what counts against limits::kMergeStateBytes
  // Joins the floor and the fraction of a share. 0 if the agent has none.
  [[nodiscard]] Amount share_of(PathHash path, const AgentId& agent) const;
  [[nodiscard]] Hlc stamp_or(PathHash path, Hlc fallback) const;
  friend bool operator==(const MergeState&, const MergeState&) = default;
};
using MergeStatePtr = std::shared_ptr<const MergeState>;  // null means empty

[[nodiscard]] MergeStatePtr share_state(MergeState state);
// The part of `state` that still applies after an ordinary write produced `value`.
[[nodiscard]] MergeStatePtr carry_over(const MergeStatePtr& state, const Value& value);
// What the tombstone of `value` keeps: a counter's shares, so that only later work counts.
[[nodiscard]] MergeStatePtr after_deletion(const MergeStatePtr& state, const Value& value);

}  // namespace waggle
