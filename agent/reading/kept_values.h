#pragma once

// Keeps the sets, maps and documents that the application has received, so that a removal or patch
// can be compared with them. A value that the replica still has costs nothing. One that has been
// replaced, or is outside the subscriptions, is kept within limits of bytes and age. One whose key
// is gone is dropped, unless own writes have made it.

#include <cstddef>
#include <functional>
#include <map>
#include <utility>

#include "agent/following/replica.h"
#include "base/time.h"
#include "protocol/values/record.h"

namespace waggle::agent_core {

// True if the effect of a removal or patch depends on this value.
[[nodiscard]] inline bool is_collection(const Value& value) {
  if (const auto* held = std::get_if<Register>(&value)) return held->content == ContentType::kJson;
  return type_of(value) != ValueType::kText && type_of(value) != ValueType::kList;
}

class KeptValues {
 public:
  using Covers = std::function<bool(const Key&)>;
  KeptValues(const Replica& replica, Covers covers)
      : replica_(replica), covers_(std::move(covers)) {}

  // Replaces the key's value; null drops it. The last read of a field has a value of its own.
  void keep(const Key& key, const RecordPtr& record, Instant now, bool of_field = false);
  // Enforces the limits. It also runs whenever enough has been added.
  void sweep(Instant now);

 private:
  struct Kept {
    RecordPtr record;
    std::size_t bytes = 0;
    Instant current_at;  // when it was received, or last found in the replica
  };

  const Replica& replica_;
  const Covers covers_;
  std::map<std::pair<Key, bool>, Kept> values_;
  std::size_t added_bytes_ = 0;  // since the last sweep
};

}  // namespace waggle::agent_core
