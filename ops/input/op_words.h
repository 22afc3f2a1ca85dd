#pragma once

// What a write is told in words: the same words with the same meaning on the command line
// and in the lines of `waggle agent run`.

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "crdt/op.h"

namespace waggle::cli {

// Of a field that is removed, in the words of ops/json/value_json.h: text, json and bytes are
// registers.
[[nodiscard]] Result<ValueType> field_type_of(std::string_view word);

// What max and min compare. Kind: integer, natural, real, bytes; empty: the first of integer,
// natural and real that can hold the number. Errors: kRejected for what is no such number.
[[nodiscard]] Result<Scalar> scalar_of(const std::string& text, std::string_view kind);

// A field as it is named on the command line: a name, or a path when it begins with '/', as in
// RFC 6901: split at '/', with "~1" for '/' and "~0" for '~' within a name.
[[nodiscard]] Result<std::vector<std::string>> field_path(std::string_view text);

}  // namespace waggle::cli
