#include "features/presence/point_index.h"

#include <algorithm>
#include <utility>

namespace waggle::presence {
namespace {

constexpr std::size_t kSplitAbove = 64;
constexpr std::size_t kMergeAt = 24;
// Coincident points cannot be separated, so a leaf of this size never splits.
constexpr double kSmallestCube = 1.0 / 1024;

}  // namespace

bool PointIndex::Node::covers(const Vector& point) const {
  for (std::size_t axis = 0; axis < 3; ++axis)
    if (point[axis] < low[axis] || point[axis] >= low[axis] + size) return false;
  return true;
}

bool PointIndex::Node::touches(const Ball& ball) const {
  Vector nearest{};
  for (std::size_t axis = 0; axis < 3; ++axis)
    nearest[axis] = std::clamp(ball.center[axis], low[axis], low[axis] + size);
  return ball.contains(nearest);
}

std::size_t PointIndex::Node::octant(const Vector& point) const {
  std::size_t bits = 0;
  for (std::size_t axis = 0; axis < 3; ++axis)
    bits |= static_cast<std::size_t>(point[axis] >= low[axis] + size / 2) << axis;
  return bits;
}

PointIndex::Node& PointIndex::Node::child_for(const Vector& point) {
  const std::size_t bits = octant(point);
  std::unique_ptr<Node>& child = children[bits];
  if (!child) {
    child = std::make_unique<Node>();
    child->parent = this;
    child->size = size / 2;
    for (std::size_t axis = 0; axis < 3; ++axis)
      child->low[axis] = low[axis] + (((bits >> axis) & 1) != 0 ? child->size : 0);
  }
  return *child;
}

void PointIndex::Node::append(const Slot& slot) {
  slot.item->leaf_ = this;
  slot.item->slot_ = slots.size();
  slots.push_back(slot);
}

void PointIndex::Node::insert(const Slot& slot) {
  ++count;
  if (!is_leaf) return child_for(slot.point).insert(slot);
  append(slot);
  if (count <= kSplitAbove || size <= kSmallestCube) return;
  is_leaf = false;
  for (const Slot& moved : std::exchange(slots, {})) child_for(moved.point).insert(moved);
}

void PointIndex::Node::merge_into(Node& leaf) {
  for (std::unique_ptr<Node>& child : children) {
    if (!child) continue;
    for (const Slot& slot : child->slots) leaf.append(slot);
    child->merge_into(leaf);
    child.reset();
  }
  is_leaf = true;
}

void PointIndex::grow_towards(const Vector& point) {
  auto root = std::make_unique<Node>();
  root->size = 2 * root_->size;
  root->count = root_->count;
  root->is_leaf = false;
  for (std::size_t axis = 0; axis < 3; ++axis)
    root->low[axis] = root_->low[axis] - (point[axis] < root_->low[axis] ? root_->size : 0);
  root_->parent = root.get();
  const std::size_t octant = root->octant(root_->low);
  root->children[octant] = std::move(root_);
  root_ = std::move(root);
}

void PointIndex::place(Item& item, const Vector& point) {
  item.point_ = point;
  if (item.indexed() && item.leaf_->covers(point)) {
    item.leaf_->slots[item.slot_].point = point;
    return;
  }
  erase(item);
  if (!root_) {
    root_ = std::make_unique<Node>();
    root_->low = {std::floor(point[0]), std::floor(point[1]), std::floor(point[2])};
  }
  while (!root_->covers(point)) grow_towards(point);
  root_->insert({point, &item});
}

void PointIndex::erase(Item& item) {
  Node* const leaf = std::exchange(item.leaf_, nullptr);
  if (leaf == nullptr) return;
  leaf->slots.back().item->slot_ = item.slot_;
  leaf->slots[item.slot_] = leaf->slots.back();
  leaf->slots.pop_back();
  Node* sparse = nullptr;
  for (Node* node = leaf; node != nullptr; node = node->parent)
    if (--node->count <= kMergeAt) sparse = node;
  if (sparse != nullptr && !sparse->is_leaf) sparse->merge_into(*sparse);
}

}  // namespace waggle::presence
