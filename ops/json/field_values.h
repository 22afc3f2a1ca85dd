#pragma once

// The fields of maps within maps, by the names on the way to them.

#include <optional>
#include <string>
#include <vector>

#include "crdt/value.h"

namespace waggle::cli {

struct NamedField {
  FieldId id;
  const Field* field = nullptr;  // never null; lives as long as the value that it was found in
};

// Every field of that path, one for each type that its last name has, the last written first;
// empty where there is none, or a name on the way is no map. REQUIRES: a path of at least one name.
[[nodiscard]] std::vector<NamedField> fields_at(const Value& value,
                                                const std::vector<std::string>& path);

// The part of a JSON document at that path, as a JSON register. The document is the value itself
// or a field of a map on the way. A number selects an element of an array.
[[nodiscard]] std::optional<Register> document_part(const Value& value,
                                                    const std::vector<std::string>& path);

// 'home' / 'city', for people.
[[nodiscard]] std::string text_of_path(const std::vector<std::string>& path);

}  // namespace waggle::cli
