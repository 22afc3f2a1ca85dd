#pragma once

// The detached values that an agent has recently read or written, so that it can read them again,
// also offline. It is bounded, and mirrored in the data directory if there is one.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "agent/step.h"
#include "crdt/stub.h"

namespace waggle::agent_core {

class ValueCache {
 public:
  explicit ValueCache(Step& step);

  [[nodiscard]] bool empty() const { return values_.empty(); }
  // Returns null if the value is not cached. The pointer is valid until the next change.
  [[nodiscard]] const std::string* find(const Key& key, const Stub& stub);
  void add(const Key& key, const Stub& stub, std::string bytes);
  // Drops the key's other values.
  void keep_only(const Key& key, const std::vector<Stub>& stubs);
  void clear();

 private:
  using Name = std::pair<Key, Hash128>;
  struct Cached {
    std::string bytes;
    std::uint64_t used = 0;
  };
  using Values = std::map<Name, Cached>;

  void insert(Name name, std::string bytes);
  Values::iterator erase(Values::iterator value);

  Step& step_;
  Values values_;
  std::map<std::uint64_t, Values::iterator> by_use_;
  std::uint64_t uses_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::agent_core
