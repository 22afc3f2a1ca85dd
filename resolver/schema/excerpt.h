#pragma once

// The part of a list, set, text or map that one operation changed. If the value was valid before,
// most schemas need to see no more than this.

#include <cstdint>
#include <optional>
#include <vector>

#include "base/json/json_document.h"
#include "crdt/op.h"
#include "crdt/value.h"

namespace waggle::schema {

struct Excerpt {
  // A map is abridged to its changed field, a list or set to its added items, and a text to "".
  Json document;
  // The real sizes of the abridged values, from the root inwards. Anything below them is complete.
  std::vector<std::uint64_t> sizes = {};
  bool adds_no_duplicate = false;  // no added item can equal one that was left out
};

// `after` is the result of applying `op` to `before`. Returns nothing if all of it must be checked.
[[nodiscard]] std::optional<Excerpt> excerpt_of(const Value& before, const Op& op,
                                                const Value& after);

}  // namespace waggle::schema
