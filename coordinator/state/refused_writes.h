#pragma once

// The recent writes of one writer that did not commit. An agent builds each queued write on the
// earlier ones, so a write behind a refused one may refer to a value that never existed.
//
// The agent rebuilds such writes before it confirms the refusal. They are postponed until then, and
// keep their sequence numbers.

#include <cstddef>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "protocol/storage/row.h"
#include "protocol/writes/mutation.h"

namespace waggle {

class RefusedWrites {
 public:
  RefusedWrites() = default;
  explicit RefusedWrites(std::vector<RefusedWrite> stored) : writes_(std::move(stored)) {}

  // False for a mutation that means the same whatever became of earlier ones, such as a plain put.
  [[nodiscard]] static bool can_affect(const Mutation& mutation);

  void add(const Mutation& mutation);
  // The writer has the outcomes up to `through`.
  void confirm(Seq through);

  // True if the writer sent the mutation before it knew of a relevant refusal.
  [[nodiscard]] bool must_postpone(const Mutation& mutation, Seq confirmed) const;

  [[nodiscard]] const std::vector<RefusedWrite>& all() const { return writes_; }

 private:
  void merge_oldest(std::size_t count);

  std::vector<RefusedWrite> writes_;
};

}  // namespace waggle
