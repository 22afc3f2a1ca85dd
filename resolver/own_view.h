#pragma once

// A key as an agent shows it: the committed record with its own writes that are not in it yet. What
// was made of many is remembered, so that one more of them costs one and not all of them again.

#include <cstddef>
#include <optional>
#include <tuple>
#include <vector>

#include "base/ids.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"

namespace waggle {

// The author of one entry of the agent's own write, for showing its effect.
[[nodiscard]] Author own_author(const AgentId& agent, const Mutation& write, const Entry& entry);

class OwnView {
 public:
  // Borrows the next write that touches the key.
  void add(const Mutation& write) { writes_.push_back(&write); }
  // Starts the list of writes again. What was computed is used again if they begin as before.
  void clear() {
    writes_.clear();
    compared_ = 0;
  }
  [[nodiscard]] bool empty() const { return writes_.empty(); }

  // `committed`: null where there is none. The agent and the key must be the same in every call.
  [[nodiscard]] RecordPtr of(const AgentId& agent, const Key& key, const RecordPtr& committed);

 private:
  // Of a write all that may change while it waits. A rebuilt write gets a new timestamp.
  using Name = std::tuple<Incarnation, Seq, Revision, Hlc>;
  struct Shown {
    RecordPtr committed;
    std::vector<Name> writes;
    Record record;
    std::vector<Writer> newest = {};  // of `writes`, for each incarnation
  };

  [[nodiscard]] static Name name_of(const Mutation& write);
  static void apply(const AgentId& agent, const Key& key, const Mutation& write, Shown& shown);

  std::vector<const Mutation*> writes_;
  std::size_t compared_ = 0;  // the number of writes that are known to match `remembered_`
  std::optional<Shown> remembered_;
};

}  // namespace waggle
