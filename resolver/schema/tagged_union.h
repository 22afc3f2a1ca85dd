#pragma once

// A "oneOf" or "anyOf" whose alternatives allow different strings for one property, the tag. Only
// one of them can match an object with a known tag, so the others need not be tried.

#include <cstddef>
#include <map>
#include <optional>
#include <string_view>

#include "base/json/json_document.h"
#include "resolver/schema/schema_document.h"

namespace waggle::schema {

// Points into the schema's document.
struct TaggedUnion {
  std::string_view property;
  std::map<std::string_view, std::size_t> subschemas;  // by tag

  // Returns nothing unless `value` has a known tag.
  [[nodiscard]] std::optional<std::size_t> subschema_for(const Json& value) const;
};

[[nodiscard]] std::optional<TaggedUnion> as_tagged_union(const SchemaDocument& document,
                                                         const Json::Array& alternatives);

}  // namespace waggle::schema
