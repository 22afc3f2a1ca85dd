#pragma once

// An octree of moving points. It needs no cell size: the root grows to cover the points, and leaves
// split and merge with their density. A move within a leaf takes constant time.

#include <array>
#include <cstddef>
#include <memory>
#include <vector>

#include "features/presence/geometry.h"

namespace waggle::presence {

class PointIndex {
  struct Node;

 public:
  // The base class of indexed objects. It must keep its address while it is indexed.
  class Item {
   public:
    [[nodiscard]] bool indexed() const { return leaf_ != nullptr; }
    // REQUIRES: indexed().
    [[nodiscard]] const Vector& point() const { return point_; }
    void prefetch_leaf() const { __builtin_prefetch(leaf_); }

   private:
    friend class PointIndex;
    Node* leaf_ = nullptr;
    std::size_t slot_ = 0;
    Vector point_{};  // also in the slot; the copy saves two cache misses
  };

  // Inserts or moves the item. REQUIRES: coordinates are below 2^40 in magnitude.
  void place(Item& item, const Vector& point);
  // Does nothing if the item is not indexed.
  void erase(Item& item);

  // Calls `visit(item, point)` for every point in the ball, roughly nearest first. `visit` may
  // reduce the ball's radius to prune the rest of the search.
  template <typename Visit>
  void search(const Ball& ball, const Visit& visit) const {
    if (root_) search(*root_, ball, visit);
  }

 private:
  struct Slot {
    Vector point;
    Item* item;
  };
  // A half-open cube. Sizes are powers of two, so all boundaries are exact.
  struct Node {
    Vector low{};
    double size = 1;
    std::vector<Slot> slots;  // empty unless it is a leaf
    std::size_t count = 0;    // points in the subtree
    bool is_leaf = true;
    Node* parent = nullptr;
    std::array<std::unique_ptr<Node>, 8> children;

    [[nodiscard]] bool covers(const Vector& point) const;
    [[nodiscard]] bool touches(const Ball& ball) const;
    [[nodiscard]] std::size_t octant(const Vector& point) const;
    Node& child_for(const Vector& point);
    void append(const Slot& slot);
    void insert(const Slot& slot);
    void merge_into(Node& leaf);
  };

  template <typename Visit>
  static void search(const Node& node, const Ball& ball, const Visit& visit) {
    if (!node.touches(ball)) return;
    for (const Slot& slot : node.slots)
      if (ball.contains(slot.point)) visit(*slot.item, slot.point);
    if (node.is_leaf) return;
    const std::size_t nearest = node.octant(ball.center);
    for (std::size_t i = 0; i < node.children.size(); ++i)
      if (const auto& child = node.children[nearest ^ i]) search(*child, ball, visit);
  }

  void grow_towards(const Vector& point);

  std::unique_ptr<Node> root_;
};

}  // namespace waggle::presence
