#pragma once

// Decides what a time to live removes from a tree. Nodes expire whole, children before parents.

#include <cstdint>
#include <functional>
#include <vector>

#include "features/tree/index.h"
#include "resolver/policy.h"

namespace waggle::tree {

struct ExpiryContext {
  const Policies& policies;
  std::int64_t wall_millis = 0;
  std::function<RecordPtr(const Key&)> find;  // unlike the index, it also returns tombstones
};

// The live keys to delete now that the time to live of `due` has passed:
//
//   place   the node, once it has no children and none of its keys was written for that long
//   trash   the hidden subtree; a large one takes several calls
//   vector  only the embedding, unless the node itself has a time to live
//   model   the model, once no embedding is left
[[nodiscard]] std::vector<Key> expired_keys(const Index& index, const KeyParts& due,
                                            const ExpiryContext& context);

}  // namespace waggle::tree
