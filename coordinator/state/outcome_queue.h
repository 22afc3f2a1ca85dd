#pragma once

// The unconfirmed outcomes of one writer. Plain commits at consecutive revisions form a run, which
// takes the room of one outcome.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "protocol/storage/row.h"

namespace waggle {

class OutcomeQueue {
 public:
  [[nodiscard]] std::size_t size() const { return end_ - begin_; }
  [[nodiscard]] bool empty() const { return size() == 0; }
  [[nodiscard]] Outcome at(std::size_t index) const;
  // The memory that the final outcomes would take one by one.
  [[nodiscard]] std::size_t final_bytes() const;
  // Copies runs from `index` on into the row, up to about `bytes_max`. Returns how many outcomes
  // they stand for.
  std::size_t copy_runs(std::size_t index, std::size_t bytes_max, OutcomeRow& row) const;

  void push(const Outcome& outcome);
  void pop(std::size_t count);
  // Replaces the record and the text of the outcomes for `key`, or for any key if it is empty.
  // Returns their indexes.
  std::vector<std::size_t> erase_details(const Key& key, std::string_view text);

 private:
  // Positions count all outcomes that were ever pushed.
  struct Run {
    Outcome first;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;

    [[nodiscard]] Outcome at(std::uint64_t position) const;
  };
  [[nodiscard]] std::vector<Run>::const_iterator run_at(std::uint64_t position) const;

  // Fewer than half are popped already. A deque would take 600 bytes for each idle writer.
  std::vector<Run> runs_;
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace waggle
