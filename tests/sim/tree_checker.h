#pragma once

// Checks a tree from the rows that reach the coordinator's disk, without the product's index: no
// commit leaves a cycle, and no node or line of text is lost unless it was hard-deleted.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <waggle/tree_types.h>

#include "protocol/keys/tree_keys.h"
#include "protocol/storage/row.h"

namespace waggle::sim {

class TreeChecker {
 public:
  // The line must end up exactly once in the node's text, or else in the conflict inbox.
  void expect_line(const std::string& node, const std::string& line) { lines_[line] = node; }
  void allow_removal(const std::string& node) { removable_.insert(node); }

  void take(const Batch& batch) {
    for (const Row& row : batch.rows) {
      if (const auto* record = std::get_if<RecordRow>(&row);
          record && tree::is_tree_key(record->key))
        take(record->key, register_of(record->record.get()));
      if (const auto* parked = std::get_if<ConflictRow>(&row); parked && parked->conflict)
        conflicts_[parked->conflict->key] = parked->conflict->sides;
    }
  }

  void take(const Key& key, const std::optional<Register>& value) {
    const tree::KeyParts parts = *tree::parse_key(key);
    const std::string node(parts.node);
    if (parts.field == tree::Field::kText && value) texts_[node] = value->bytes;
    if (parts.field == tree::Field::kText && !value) {
      deleted_texts_[node] += text(node);
      texts_.erase(node);
    }
    if (parts.field != tree::Field::kPlace) return;
    if (!value) {
      removed_.insert(node);
      parents_.erase(node);
      return;
    }
    parents_[node] = value->bytes.substr(0, value->bytes.rfind('@'));
    std::set<std::string> path;
    std::string above = node;
    while (parents_.contains(above) && path.insert(above).second) above = parents_.at(above);
    if (parents_.contains(above)) faults_.push_back("cycle at " + node);
  }

  // True if a complete listing has the committed nodes, parents and texts. A node exists while it
  // has a place or a text. One without a place, or whose parent is gone, is at the top level.
  [[nodiscard]] bool matches(const std::vector<tree::Node>& listed) const {
    std::set<std::string> nodes;
    for (const auto& [node, parent] : parents_) nodes.insert(node);
    for (const auto& [node, content] : texts_) nodes.insert(node);
    std::set<std::string> unlisted = nodes;
    for (const tree::Node& node : listed) {
      const auto parent = parents_.find(node.id);
      const bool nested = parent != parents_.end() && nodes.contains(parent->second);
      if (unlisted.erase(node.id) == 0 || node.content != text(node.id) ||
          node.parent != (nested ? parent->second : ""))
        return false;
    }
    return unlisted.empty();
  }

  // Call once every write is settled.
  [[nodiscard]] std::vector<std::string> finish() {
    for (const std::string& node : removed_)
      if (!removable_.contains(node)) faults_.push_back("lost node " + node);
    for (const auto& [line, node] : lines_) {
      const bool deleted = !parents_.contains(node) || deleted_texts_[node].contains(line);
      if (deleted && removable_.contains(node)) continue;
      if (text(node).find(line) != text(node).rfind(line)) faults_.push_back("repeated " + line);
      if (!text(node).contains(line) && !is_parked(node, line)) faults_.push_back("lost " + line);
    }
    return faults_;
  }

 private:
  [[nodiscard]] std::string text(const std::string& node) const {
    return texts_.contains(node) ? texts_.at(node) : std::string();
  }

  bool is_parked(const std::string& node, const std::string& line) {
    const auto& sides = conflicts_[tree::make_key("t", tree::Field::kText, node)];
    // The first side is only a copy of what was committed.
    return !sides.empty() && std::any_of(sides.begin() + 1, sides.end(), [&](const auto& side) {
      return side.value && side.value->bytes.contains(line);
    });
  }

  std::map<std::string, std::string> parents_;
  std::map<std::string, std::string> texts_;
  std::map<std::string, std::string> deleted_texts_;
  std::map<std::string, std::string> lines_;
  std::map<Key, std::vector<ConflictSide>> conflicts_;
  std::set<std::string> removable_;
  std::set<std::string> removed_;
  std::vector<std::string> faults_;
};

}  // namespace waggle::sim
