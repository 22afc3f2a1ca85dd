#pragma once

// A key as an agent shows it: the committed record with its own writes that are not in it yet. What
// was made of many is remembered, so that one more of them costs one and not all of them again.

#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "protocol/mutation.h"
#include "protocol/record.h"

namespace waggle {

// The author of one entry of the agent's own write, for showing its effect.
[[nodiscard]] Author own_author(const AgentId& agent, const Mutation& write, const Entry& entry);

class OwnView {
 public:
  explicit OwnView(AgentId agent) : agent_(std::move(agent)) {}

  // `committed`: null where there is none. `writes`: those that touch the key, in their order.
  [[nodiscard]] RecordPtr of(const Key& key, const RecordPtr& committed,
                             const std::vector<const Mutation*>& writes);

 private:
  // Of a write all that may change while it waits. A rebuilt write gets a new timestamp.
  using Name = std::tuple<Incarnation, Seq, Revision, Hlc>;
  struct Shown {
    RecordPtr committed;
    std::vector<Name> writes;
    Record record;
  };

  [[nodiscard]] static Name name_of(const Mutation& write);
  void add(const Key& key, const Mutation& write, Shown& shown) const;

  const AgentId agent_;
  std::map<Key, Shown> remembered_;
};

}  // namespace waggle
