#pragma once

// Decides writes to a tree. Concurrent writes to one field go through the key's policy like any
// register. This file adds the conflicts between different keys; docs/features/trees.md has the
// table.

#include <string_view>
#include <vector>

#include "features/tree/index.h"
#include "resolver/apply.h"

namespace waggle::tree {

struct Write {
  const Mutation& mutation;
  KeyParts key;  // of the entry at standing.index
  Standing standing;
  const Author& author;
  const Record* place = nullptr;  // the node's place, which may be a tombstone
};

[[nodiscard]] Verdict judge_write(const Index& index, const Write& write, const Policies& policies);

// A soft deletion that hides a committed edit whose author had not seen it.
struct DisputedDeletion {
  Key key;
  bool parks = false;  // otherwise it is to be undone
};
// Omits the deletions that win by policy.
[[nodiscard]] std::vector<DisputedDeletion> disputed_deletions(const Index& index,
                                                               const KeyParts& edited,
                                                               const Author& author,
                                                               const Policies& policies);

// The kind of a conflict between two writes of the field.
[[nodiscard]] ConflictKind conflict_kind_of(Field field);
// "edit", "structure", "delete", "move" or "metadata" for a tree's key; otherwise to_text(kind).
[[nodiscard]] std::string_view conflict_name(const Key& key, ConflictKind kind);

}  // namespace waggle::tree
