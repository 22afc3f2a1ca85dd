#pragma once

// Copies the rows of one swarm from a shard to another, through the target's log.
//
// The rows arrive under their final keys while both shards serve, but the target has no SwarmRow
// for them yet. Until then they are marked by store_keys::kIncoming: snapshots leave them out, and
// the next owner of the target erases them before it loads the shard.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "memory/replicated/shard_copy.h"

namespace waggle::cluster {

// Changes that own their keys and values. The names of the families must be static.
class ChangeList {
 public:
  ChangeList() = default;
  ChangeList(ChangeList&&) = default;
  ChangeList& operator=(ChangeList&&) = default;

  void add(ChangeKind kind, std::string_view family, std::string key, std::string value = {});
  [[nodiscard]] const std::vector<RowChange>& changes() const { return changes_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  std::deque<std::string> strings_;
  std::vector<RowChange> changes_;
  std::size_t bytes_ = 0;
};

// The changes that erase what an unfinished transfer left in the copy, if anything.
[[nodiscard]] Result<ChangeList> erase_incoming(ShardCopy& copy);

class SwarmTransfer {
 public:
  using ReadRows = std::function<Result<RowPage>(std::string_view family, const RowRange& range)>;

  // `source` reads the source shard. Borrows the target, which this node must own in `term`.
  SwarmTransfer(SwarmId swarm, ReadRows source, ShardCopy& target, std::int64_t term)
      : swarm_(std::move(swarm)), source_(std::move(source)), target_(target), term_(term) {}

  // Marks the swarm as incoming. Returns false if the target still has the rows of a deleted swarm
  // of that name; they are erased when the shard is loaded again. Fails with kConflict, and changes
  // nothing, if that swarm is not deleted.
  [[nodiscard]] Result<bool> begin(const RecordSink& append);
  // Writes the rows that differ, and returns their size. The result is a consistent copy only if
  // the source stood still meanwhile.
  [[nodiscard]] Result<std::size_t> copy_rows(const RecordSink& append);

  // The last entries of a move, which must be appended to both logs atomically.
  struct Handover {
    ChangeList arrival;    // makes the swarm visible in the target
    ChangeList departure;  // erases it from the source
    ShardPosition source;  // that `departure` follows
  };
  // Neither shard may be serving.
  [[nodiscard]] Result<Handover> prepare_handover();

 private:
  [[nodiscard]] Result<RowPage> read_source(std::string_view family, const RowRange& range);
  // Compares one page, and returns the key at which to continue.
  [[nodiscard]] Result<std::string> compare_page(std::string_view family, const RowRange& range,
                                                 ChangeList& changes);

  const SwarmId swarm_;
  const ReadRows source_;
  ShardCopy& target_;
  const std::int64_t term_;
  std::optional<ShardPosition> first_read_;
  ShardPosition last_read_;
};

}  // namespace waggle::cluster
