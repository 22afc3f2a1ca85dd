#pragma once

// An agent can edit a node whose creation is still queued. If the coordinator refuses the creation,
// it must refuse those edits too, although a plain put of a field may create a node.

#include <variant>
#include <vector>

#include "protocol/keys/tree_keys.h"
#include "protocol/writes/mutation.h"

namespace waggle::tree {

// The annotation of such an edit. A new child has it only if an earlier process queued its parent,
// so that others can still be packed.
inline constexpr const char* kNeedsNode = "needs_node";

[[nodiscard]] inline bool creates_node(const std::vector<Entry>& entries) {
  return is_field(entries.front().key, Field::kText) &&
         is_field(entries.back().key, Field::kPlace) &&
         std::holds_alternative<PutOp>(entries.back().op);
}

// The place keys of the nodes that a put refers to: its own, unless that is new, and its parent.
[[nodiscard]] inline std::vector<Key> needed_places(const Entry& entry, bool is_new) {
  std::vector<Key> places;
  const auto* put = std::get_if<PutOp>(&entry.op);
  const auto key = parse_key(entry.key);
  if (put == nullptr || !key || key->node.empty()) return places;
  if (!is_new) places.push_back(make_key(key->tree, Field::kPlace, key->node));
  if (key->field == Field::kPlace && !parent_in_place(put->bytes).empty())
    places.push_back(make_key(key->tree, Field::kPlace, parent_in_place(put->bytes)));
  return places;
}

}  // namespace waggle::tree
