#include "protocol/keys/tree_keys.h"

#include <utility>

namespace waggle::tree {
namespace {

std::string_view field_segment(Field field) {
  constexpr std::string_view kSegments[] = {"place/", "text/",   "meta/", "type/",
                                            "trash/", "vector/", "model"};
  return kSegments[std::to_underlying(field)];
}

}  // namespace

std::optional<KeyParts> parse_key(const Key& key) {
  std::string_view rest = key.value();
  if (!rest.starts_with(kKeyPrefix)) return std::nullopt;
  rest.remove_prefix(kKeyPrefix.size());
  const std::size_t slash = rest.find('/');
  if (slash == 0 || slash == std::string_view::npos) return std::nullopt;
  const std::string_view tree = rest.substr(0, slash);
  rest.remove_prefix(slash + 1);
  if (rest == field_segment(Field::kModel)) return KeyParts{tree, Field::kModel, {}};
  for (const Field field : kNodeFields) {
    const std::string_view segment = field_segment(field);
    if (rest.size() > segment.size() && rest.starts_with(segment))
      return KeyParts{tree, field, rest.substr(segment.size())};
  }
  return std::nullopt;
}

std::string key_prefix(std::string_view tree) {
  return std::string(kKeyPrefix).append(tree).append("/");
}

Key make_key(std::string_view tree, Field field, std::string_view node) {
  std::string key = key_prefix(tree);
  key.append(field_segment(field)).append(node);
  return Key(std::move(key));
}

}  // namespace waggle::tree
