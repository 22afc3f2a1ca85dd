#pragma once

// A node's parent and its position among its siblings. Positions compare lexicographically, and
// there is always room between two of them, so placing a node never rewrites its siblings.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace waggle::tree {

using Position = std::vector<std::int64_t>;

struct Place {
  std::string parent;  // empty: the top level
  Position position;   // empty in a write: the coordinator makes the node the last child
  friend bool operator==(const Place&, const Place&) = default;
};

// The stored form is PARENT@N.N.N.
[[nodiscard]] std::string encode_place(const Place& place);
[[nodiscard]] std::optional<Place> decode_place(std::string_view text);

// An empty bound is open. The result ends in a hash of `author` and a counter. The nodes that one
// author places next to each other differ only in the counter, so that runs which several authors
// put into the same gap concurrently do not interleave.
[[nodiscard]] Position position_between(const Position& low, const Position& high,
                                        std::string_view author);

}  // namespace waggle::tree
