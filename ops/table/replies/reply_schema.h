#pragma once

// JSON Schemas of replies and events. Objects stay open, because later versions add fields.

#include <string_view>

#include "base/json/json_document.h"
#include "ops/operation.h"
#include "ops/table/replies/shapes.h"

namespace waggle::cli {

// The schema of an operation's successful reply, from a client or from an agent (as result_json()
// returns it). It is an object with "properties" and "required"; the shapes that those refer to are
// in its "$defs". A failure has "code" and "text", and may lack any other field.
[[nodiscard]] Json reply_schema(const Operation& operation);

// The schema of one shape. It refers to other shapes as `prefix` + name. Fields that only `source`
// gives count as required.
[[nodiscard]] Json shape_schema(const replies::Shape& shape, std::string_view prefix,
                                replies::Source source = replies::Source::kAny);

// Adds to `definitions` every shape that `schema` refers to, directly or not, and that it lacks.
void add_referenced_shapes(const Json& schema, std::string_view prefix, replies::Source source,
                           Json& definitions);

}  // namespace waggle::cli
