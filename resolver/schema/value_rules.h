#pragma once

// The keywords that compare numbers, strings, sizes and whole values.

#include <vector>

#include "base/json/json_document.h"
#include "resolver/schema/evaluation.h"
#include "resolver/schema/schema_document.h"

namespace waggle::schema {

// `keywords` is a subschema of `document`.
void add_value_rules(const SchemaDocument& document, const Json::Object& keywords,
                     std::vector<Rule>& rules);

// The operand of a keyword such as "maxItems". One above the range stands for no limit.
[[nodiscard]] std::size_t count_in(const Json& operand);

}  // namespace waggle::schema
