#pragma once

// Random edits of the tree "t", for the tree tests and the random worlds.

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "features/tree/calls.h"
#include "protocol/calls/tree.h"
#include "protocol/event.h"

namespace waggle::sim {

using TreeAction = decltype(tree::Call::action);

struct TreeEdit {
  TreeAction action;
  // The unique line that the edit adds to a node's text. Both are empty if it adds none.
  std::string node = {};
  std::string line = {};
};

[[nodiscard]] TreeCommand tree_command(RequestId request, TreeAction action);
[[nodiscard]] std::string random_lines(Prng& random, int count);
// `listed` is what the device shows. `number` must be unique; it is also the id of a new node.
[[nodiscard]] TreeEdit random_tree_edit(Prng& random, const std::vector<tree::Node>& listed,
                                        std::uint64_t number);
// The ids of `root` and its descendants in a listing.
[[nodiscard]] std::set<std::string> subtree_of(const std::vector<tree::Node>& listed,
                                               const std::string& root);

}  // namespace waggle::sim
