#pragma once

// The index of the large values that an agent has recently read or written. It has a budget of its
// own, so that they evict no small ones. Not thread-safe; see AgentValues.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "crdt/stub.h"

namespace waggle {

class LargeValueCache {
 public:
  static constexpr std::uint64_t kBytes = std::uint64_t{32} << 20;

  struct Value {
    Key key;
    Stub stub;  // its id is the agent's own
    // As the coordinator stores them, so still sealed. Null if they are in the data directory.
    std::shared_ptr<const std::vector<std::string>> chunks = {};
  };

  // Takes what save() has returned.
  explicit LargeValueCache(std::string_view saved = {});
  [[nodiscard]] std::string save() const;

  [[nodiscard]] const std::vector<Value>& values() const { return values_; }
  [[nodiscard]] bool contains(std::uint64_t id) const;
  [[nodiscard]] std::optional<Value> use(const Key& key, const Stub& stub);
  void add(Value value);
  void evict_if(const std::function<bool(const Value&)>& is_obsolete);
  [[nodiscard]] std::vector<Stub> take_evicted() { return std::exchange(evicted_, {}); }

 private:
  std::vector<Value> values_;  // the most recently used first; at most 32
  std::vector<Stub> evicted_;
};

}  // namespace waggle
