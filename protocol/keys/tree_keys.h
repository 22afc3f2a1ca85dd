#pragma once

// A tree is stored as ordinary registers, one for each field of each node: ~tree/TREE/FIELD/NODE.
// The embedding model belongs to the whole tree: ~tree/TREE/model.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace waggle::tree {

inline constexpr std::string_view kKeyPrefix = "~tree/";

enum class Field : std::uint8_t { kPlace, kText, kMeta, kType, kTrash, kVector, kModel };
inline constexpr std::array kNodeFields = {Field::kPlace, Field::kText,  Field::kMeta,
                                           Field::kType,  Field::kTrash, Field::kVector};

struct KeyParts {
  std::string_view tree;
  Field field = Field::kPlace;
  std::string_view node;  // empty for the model
};

// Returns nothing for a key that is not part of a tree. The result points into `key`.
[[nodiscard]] std::optional<KeyParts> parse_key(const Key& key);
[[nodiscard]] inline bool is_tree_key(const Key& key) {
  return key.value().starts_with(kKeyPrefix) && parse_key(key);
}
[[nodiscard]] inline bool is_field(const Key& key, Field field) {
  if (!key.value().starts_with(kKeyPrefix)) return false;
  const std::optional<KeyParts> parts = parse_key(key);
  return parts && parts->field == field;
}
// Only text and metadata are merged three-way, so only they need their earlier versions.
[[nodiscard]] inline bool is_mergeable(const Key& key) {
  return is_field(key, Field::kText) || is_field(key, Field::kMeta);
}

// A place is stored as PARENT@POSITION. The parent is empty at the top level.
[[nodiscard]] inline std::string_view parent_in_place(std::string_view place) {
  const std::size_t at = place.rfind('@');
  return place.substr(0, at == std::string_view::npos ? 0 : at);
}

[[nodiscard]] std::string key_prefix(std::string_view tree);
[[nodiscard]] Key make_key(std::string_view tree, Field field, std::string_view node = {});

}  // namespace waggle::tree
