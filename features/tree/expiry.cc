#include "features/tree/expiry.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

namespace waggle::tree {
namespace {

constexpr std::size_t kKeysPerSubtreeBatch = 1'024;

void add_keys(const Index& index, const Slot& node, std::vector<Key>& keys) {
  for (const Field field : kNodeFields)
    if (node.has(field)) keys.push_back(index.key(field, node.id));
}

// Children come first, so that what remains after a partial batch is still a hidden subtree.
std::vector<Key> subtree_keys(const Index& index, const Slot& top) {
  std::vector<Key> keys;
  std::vector path = {std::pair(&top, top.children.begin())};
  while (!path.empty() && keys.size() < kKeysPerSubtreeBatch) {
    auto& [node, next] = path.back();
    if (next == node->children.end()) {
      add_keys(index, *node, keys);
      path.pop_back();
    } else if (const Slot* const child = *next++; child != &top) {
      path.emplace_back(child, child->children.begin());
    }
  }
  return keys;
}

}  // namespace

std::vector<Key> expired_keys(const Index& index, const KeyParts& due,
                              const ExpiryContext& context) {
  std::vector<Key> alone = {index.key(due.field, due.node)};
  if (due.field == Field::kModel) {
    if (index.count(Field::kVector) > 0) alone.clear();
    return alone;
  }
  const Slot* const node = index.find(due.node);
  if (node == nullptr) return alone;
  if (due.field == Field::kTrash) return subtree_keys(index, *node);

  const std::optional<std::int64_t> ttl =
      context.policies.of(index.key(Field::kPlace, due.node).value()).live_millis;
  if (!ttl && due.field == Field::kVector) return alone;
  if (!ttl || !node->children.empty()) return {};
  const auto recent = [&](Field field) {
    const RecordPtr record = context.find(index.key(field, due.node));
    return record && record->commit_wall_millis + *ttl > context.wall_millis;
  };
  std::vector<Key> keys;
  if (std::ranges::none_of(kNodeFields, recent)) add_keys(index, *node, keys);
  return keys;
}

}  // namespace waggle::tree
