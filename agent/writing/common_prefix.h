#pragma once

// Where a key's texts and lists are the same with and without some refused writes. An edit within
// that prefix means the same whether or not its writer counted on them.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "crdt/op.h"

namespace waggle::agent_core {

class CommonPrefix {
 public:
  // Accounts for an operation that did not commit.
  void exclude(const Op& op);
  void exclude(const CommonPrefix& other);
  void exclude_from(const std::vector<std::string>& path, std::uint64_t at) { add({path, at}); }
  // True if the operation is no edit, or an edit within the prefix.
  [[nodiscard]] bool contains(const Op& op) const;
  // Accounts for an operation that is applied.
  void include(const Op& op);
  // Removes and returns the limits at or below this field.
  [[nodiscard]] CommonPrefix take(const std::vector<std::string>& field);

  [[nodiscard]] bool unlimited() const { return limits_.empty(); }
  [[nodiscard]] std::size_t bytes() const;

 private:
  struct Limit {
    std::vector<std::string> path;
    std::uint64_t units = 0;
    bool removed = false;  // so the limit also holds for all fields below the path
  };

  void add(Limit limit);

  std::vector<Limit> limits_;
};

}  // namespace waggle::agent_core
