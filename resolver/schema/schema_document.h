#pragma once

// The text of a JSON Schema, checked and indexed. Every known keyword in it has an
// operand of the right form, every reference is resolved, and every pattern is compiled.

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"
#include "resolver/schema/pattern.h"

namespace waggle::schema {

inline constexpr std::size_t kSchemaBytes = std::size_t{256} << 10;
// Subschemas that are being applied at once. It bounds the stack.
inline constexpr std::size_t kSchemaDepth = 400;

struct Subschema {
  const Json* source = nullptr;  // an object or a boolean
  std::string location;          // "#/properties/age"
  // The index of the subschema that "$ref" names.
  std::optional<std::size_t> target = {};
};

struct SchemaDocument {
  std::unique_ptr<const Json> root;
  std::vector<Subschema> subschemas;  // the root is first
  std::map<const Json*, std::size_t> index_of;
  std::map<std::string, Pattern> patterns;  // by their source
  bool ignores_beside_ref = false;          // as draft 7 requires
  bool checks_formats = false;
};

// A schema without "$schema" is read as draft 2020-12, but may use the keywords of draft 7 too.
// Fails with kRejected, and names the location and the cause.
[[nodiscard]] Result<SchemaDocument> parse_schema_document(std::string_view text);

}  // namespace waggle::schema
