#pragma once

// A write that has left the outbox, in the form in which it is kept for sending it again.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/step.h"
#include "protocol/writes/mutation.h"

namespace waggle::agent_core {

// Why a write cannot be sent again. The numbers are stored.
enum class Obstacle : std::uint8_t {
  kNone = 0,
  kPositions = 1,
  kCondition = 2,
  kLargeValue = 3,
  kPurged = 4,
  kMayHaveApplied = 5,
  kErases = 6,
  kNotKept = 7,
  kFinal = 8,
  kRefusedAgain = 9,
  kNotRetained = 10,  // it stands for all lost writes up to its commit
  kRunsAgain = 11,
};
[[nodiscard]] std::string_view to_text(Obstacle obstacle);

using Purges = std::map<Key, Revision>;

struct StoredWrite {
  OwnThrough id{};  // 0 for a direct call
  // Its commit. That is zero for a refusal, and has no epoch after a rollback within the epoch.
  Cursor at{};
  std::int64_t wall_millis = 0;  // of its acknowledgement
  Epoch lost_in{};               // the epoch in which the agent found it lost
  // How many of the writes that were lost with it precede it, summed over its keys.
  std::uint64_t predecessors = 0;
  Obstacle obstacle = Obstacle::kNone;
  std::string packed{};  // empty if only the commit is kept

  // Empty if there is none, or it cannot be read.
  [[nodiscard]] std::optional<Mutation> mutation() const;
  void set(const Mutation& mutation);
  // Removes the values that were purged after its commit. Returns false if it has none.
  bool purge(const Purges& purges);
};
void layout(Fields& fields, StoredWrite& write);

// Stored writes by number, in memory and in a side table.
class WriteTable {
 public:
  using Writes = std::map<std::uint64_t, StoredWrite>;

  WriteTable(Step& step, AuxTable table) : step_(step), table_(table) {}

  [[nodiscard]] const Writes& all() const { return writes_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // For a row that is stored already.
  void load(std::uint64_t number, StoredWrite write);
  void put(std::uint64_t number, StoredWrite write);
  StoredWrite take(std::uint64_t number);
  void purge(const Purges& purges);

  // Calls `load` with each stored row.
  static void restore(Step& step, AuxTable table,
                      const std::function<void(std::uint64_t, StoredWrite)>& load);

 private:
  Step& step_;
  const AuxTable table_;
  Writes writes_;
  std::size_t bytes_ = 0;
};

// True if the write makes sense only after all earlier writes to its keys.
[[nodiscard]] bool needs_predecessors(const Mutation& write);
// Why a write could never be sent again, whatever has happened to its keys.
[[nodiscard]] Obstacle own_obstacle(const Mutation& write);
// The newest revision that the write refers to.
[[nodiscard]] Cursor newest_base(const Mutation& write);
// Moves the write's context to another epoch, whose history has only the revisions up to
// `shared.revision`. Returns kCondition if a condition names a later one.
[[nodiscard]] Obstacle rebase(Mutation& write, const Cursor& shared);

}  // namespace waggle::agent_core
