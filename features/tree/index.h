#pragma once

// Links the records of one tree into parents and ordered children. The coordinator indexes the
// committed state, an agent its view, and a client the records that it fetched.
//
// Any records are accepted in any order. A view can briefly contain a cycle, when a pending move
// meets a committed one, so every walk terminates on cycles and top_level() reaches every node.

#include <array>
#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "features/tree/embedding.h"
#include "features/tree/place.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/values/record.h"

namespace waggle::tree {

// A node, or a placeholder for a missing node that other records refer to.
struct Slot {
  struct SiblingOrder {
    bool operator()(const Slot* a, const Slot* b) const;
  };

  std::string_view id;
  Slot* parent = nullptr;  // null for the root and for placeholders
  Position position;
  std::set<const Slot*, SiblingOrder> children;
  std::array<RecordPtr, kNodeFields.size()> records;  // live registers only

  [[nodiscard]] const Record* record(Field field) const {
    return records[std::to_underlying(field)].get();
  }
  [[nodiscard]] bool has(Field field) const { return record(field) != nullptr; }
  // Empty if the field is absent.
  [[nodiscard]] std::string_view bytes(Field field) const;
  // Text alone is enough, so that an edit which outlives a hard delete stays visible.
  [[nodiscard]] bool exists() const { return has(Field::kPlace) || has(Field::kText); }
  // Empty at the top level.
  [[nodiscard]] std::string_view parent_id() const {
    return parent != nullptr && parent->exists() ? parent->id : std::string_view();
  }
};

class Index {
 public:
  explicit Index(std::string name) : name_(std::move(name)) {}
  Index(const Index&) = delete;
  Index& operator=(const Index&) = delete;

  // A null record or a tombstone removes the field. Keys of other trees are ignored.
  void apply(const Key& key, RecordPtr record);

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] Key key(Field field, std::string_view node = {}) const {
    return make_key(name_, field, node);
  }
  [[nodiscard]] std::size_t slots() const { return slots_.size(); }
  [[nodiscard]] std::size_t count(Field field) const { return counts_[std::to_underlying(field)]; }
  // The newest version of any record that was added.
  [[nodiscard]] Revision version() const { return version_; }
  [[nodiscard]] const std::optional<Model>& model() const { return model_; }

  // Includes placeholders, and the root for an empty id. Null if there is no such slot.
  [[nodiscard]] const Slot* slot(std::string_view id) const;
  // Null unless the node exists.
  [[nodiscard]] const Slot* find(std::string_view id) const;
  // The node's quantized embedding, or empty if it has no valid one.
  [[nodiscard]] std::string_view vector_of(const Slot& node) const;
  // The position after the last child of `parent`.
  [[nodiscard]] Position end_position(std::string_view parent, std::string_view author) const;
  // A slot that has the field, or null. Prefers a visible node, and takes linear time.
  [[nodiscard]] const Slot* any_with(Field field) const;

  // The nearest of `node` and its ancestors that matches, or null.
  template <typename Predicate>
  [[nodiscard]] const Slot* find_upward(const Slot* node, const Predicate& matches) const {
    for (std::size_t left = slots(); node != nullptr && node->exists() && left > 0; --left) {
      if (matches(*node)) return node;
      node = node->parent;
    }
    return nullptr;
  }
  // The nearest soft-deleted one of `node` and its ancestors, or null.
  [[nodiscard]] const Slot* deleted_at(const Slot* node) const;
  [[nodiscard]] bool would_cycle(std::string_view node, std::string_view parent) const;
  // The root's children, followed by nodes whose parent is missing and one node of each cycle.
  // Takes linear time.
  [[nodiscard]] std::vector<const Slot*> top_level() const;

 private:
  struct IdHash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  Slot& intern(std::string_view id);
  void relink(Slot& node);
  void drop_if_unused(const Slot& slot);

  std::string name_;
  Slot root_;
  std::unordered_map<std::string, Slot, IdHash, std::equal_to<>> slots_;
  std::array<std::size_t, kNodeFields.size()> counts_{};
  std::optional<Model> model_;
  Revision version_;
};

// Visits a subtree depth first, without recursion. If `visit` returns false, the node's descendants
// are skipped.
void walk(const Slot& top, const std::function<bool(const Slot&, std::size_t depth)>& visit);

}  // namespace waggle::tree
