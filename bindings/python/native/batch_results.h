#pragma once

// The results of the calls that Python has submitted together.
//
// Consecutive writes that differ only by counting up "seq" and "revision" form a range. Only its
// first write gets a result in JSON, whose field "~followers" counts the others.

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/json/json_document.h"
#include "ops/executor/listed_records.h"
#include "protocol/calls/writes.h"

namespace waggle::python {

class BatchResults {
 public:
  explicit BatchResults(std::size_t calls) : slots_(calls), missing_(calls) {}

  // An OutcomeFilter, so set() must follow. True if the write continues a range.
  [[nodiscard]] bool add_to_range(std::size_t index, const WriteSettled& settled);
  // `result` is null for a write that continues a range.
  void set(std::size_t index, const Json& result, const cli::ListedRecords& records = {});

  [[nodiscard]] bool has(std::size_t index) const { return slots_[index].is_set; }
  [[nodiscard]] bool complete() const { return missing_ == 0; }
  // A JSON list.
  [[nodiscard]] std::string text() const;

 private:
  struct Slot {
    bool is_set = false;
    std::string text;
    std::size_t followers = 0;
  };

  std::vector<Slot> slots_;
  std::size_t missing_;
  // The first write of the newest range.
  std::optional<WriteSettled> first_;
  std::size_t first_index_ = 0;
};

}  // namespace waggle::python
