#pragma once

// Stores the WriterRows and OutcomeRows of a batch as one journal entry per swarm, because a key
// for each would cost more than the write itself. A checkpoint replaces the journal by its net
// effect on the families `writers` and `outcomes`. Most outcomes are confirmed before then.
//
// The journal is apart from the operation log, so that it takes no room from the history, and a
// purge can drop it whole. Nothing here does I/O.
//
// An entry is { family key value }*, where the family is 0 for `writers` and 1 for `outcomes`. Keys
// omit the swarm, and an empty value deletes.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "memory/rows/store_keys.h"
#include "protocol/storage/row.h"

namespace waggle {

inline constexpr std::string_view kWritersFamily = "writers";
inline constexpr std::string_view kOutcomesFamily = "outcomes";

// The changes of one atomic batch.
class RowSink {
 public:
  virtual ~RowSink() = default;
  virtual void put(std::string_view family, std::string_view key, std::string_view value) = 0;
  virtual void remove(std::string_view family, std::string_view key) = 0;
  virtual void remove(std::string_view family, const store_keys::Range& range) = 0;
};

class WriterJournal {
 public:
  using Visit = std::function<Status(std::string_view key, std::string_view value)>;
  // Visits the stored rows of the family in order.
  using Scan = std::function<Status(const Visit&)>;

  // A swarm's journal is checkpointed when it reaches `bytes_max`.
  explicit WriterJournal(std::size_t bytes_max = std::size_t{1} << 20) : bytes_max_(bytes_max) {}

  // Call it first, with every stored row of `writers`, and before append() also of `outcomes`.
  // Fails with kCorrupt.
  [[nodiscard]] Status restore(std::string_view family, std::string_view key,
                               std::string_view value);
  // Visits one of the families as it would be after a checkpoint.
  [[nodiscard]] Status read(const Scan& scan, std::string_view family, const Visit& visit) const;
  // The batch must be committed before the next call.
  void append(const std::vector<Row>& rows, RowSink& batch);

 private:
  using Changes = std::map<std::string, std::string, std::less<>>;  // an empty value deletes
  struct Swarm {
    Changes writers;
    Changes outcomes;
    std::uint64_t entries = 0;
    std::size_t bytes = 0;
    ByteWriter entry;
    bool erases_history = false;  // in this batch, so older entries must go too
  };

  [[nodiscard]] Status replay(const SwarmId& id, std::string_view entry);
  void change(const SwarmId& id, std::string_view family, std::string key, std::string value);
  void add(const WriterRow& row);
  void checkpoint(const SwarmId& id, Swarm& swarm, RowSink& batch);

  std::size_t bytes_max_;
  std::map<SwarmId, Swarm> swarms_;
  std::set<std::string, std::less<>> stored_outcomes_;  // the keys in that family
};

}  // namespace waggle
